#include "harness/sweep/sweep_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <iomanip>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>
#include <utility>

#include "harness/driver/external_cluster.h"
#include "harness/driver/secrets.h"
#include "harness/driver/settings.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/scenario_json.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {
namespace {

constexpr std::string_view kWorkloadPath = "row.*.workload.";
constexpr std::string_view kSettingPath = "system.*.settings.";

// Any other key of a workload needs the prefix "workload.".
constexpr auto kSweptWorkloadKeys = std::to_array<std::string_view>({"payload_bytes",
                                                                     "payload_bytes_max",
                                                                     "payload_file",
                                                                     "payload_pool",
                                                                     "compressible_percent",
                                                                     "compressible",
                                                                     "partitions",
                                                                     "topics",
                                                                     "writers",
                                                                     "producers",
                                                                     "readers",
                                                                     "groups",
                                                                     "consumers",
                                                                     "keys",
                                                                     "key_distribution",
                                                                     "transaction",
                                                                     "outstanding",
                                                                     "in_flight",
                                                                     "batch",
                                                                     "arrivals",
                                                                     "rebalance_every",
                                                                     "clients_per_topic",
                                                                     "duration",
                                                                     "warmup"});

// These settings configure brokers, so they have no effect on an existing cluster.
constexpr auto kBrokerSettings = std::to_array<std::string_view>(
    {"nodes", "racks", "heap", "heap_initial", "binary", "arguments", "security", "tls"});

// Each setting, and the client property that overrides it.
constexpr auto kSettingProperties = std::to_array<std::pair<std::string_view, std::string_view>>(
    {{"linger_ms", "linger.ms"},
     {"batch_bytes", "batch.size"},
     {"batch_records", "batch.num.messages"},
     {"compression", "compression.type"},
     {"idempotence", "enable.idempotence"}});

Error bad_parameter(std::string_view name, std::string_view why) {
    return Error{Errc::kInvalidArgument, fmt::format("--vary {}: {}", name, why)};
}

// Returns the name of the system setting that the parameter changes, or "".
std::string setting_of(const std::string& parameter) {
    const std::string key = scenario_key_of(parameter);
    return key.starts_with(kSettingPath) ? key.substr(kSettingPath.size()) : "";
}

Result<SweepParameter> parse_sweep_parameter(const std::string& text) {
    const std::size_t equals = text.find('=');
    if (equals == 0 || equals == std::string::npos) {
        return Error{Errc::kInvalidArgument,
                     "--vary: must be NAME=VALUE,VALUE, such as partitions=4,16"};
    }
    SweepParameter parameter{.name = text.substr(0, equals), .values = {}};
    if (mask_secret_argument(text) != text)
        return bad_parameter(parameter.name,
                             "a secret cannot vary, because reports show the values");
    std::istringstream list(text.substr(equals + 1) + ",");
    while ((list >> std::ws).good()) {
        std::string value;
        const bool is_quoted = list.peek() == '"';
        if (is_quoted && (list >> std::quoted(value) >> std::ws).get() != ',')
            return bad_parameter(parameter.name, "a quoted value must end before the next comma");
        if (!is_quoted) std::getline(list, value, ',');
        value.erase(value.find_last_not_of(' ') + 1);
        if (value.empty()) return bad_parameter(parameter.name, "a value is empty");
        parameter.values.push_back(std::move(value));
    }
    if (parameter.name == "rate" || parameter.name.ends_with("rate_per_s")) {
        return bad_parameter(parameter.name,
                             "a sweep searches for the rate; for fixed rates, use 'walrus-harness "
                             "bench --rate'");
    }
    return parameter;
}

// Fails if the system would ignore the parameter.
Status check_parameter_applies(const std::string& parameter, const SystemSpec& system,
                               const Row& row) {
    const std::string setting = setting_of(parameter);
    const Settings settings = merged_settings(system.settings, row.settings);
    if (!external_address(settings).empty() &&
        (setting.starts_with("broker.") || setting.starts_with("feature.") ||
         std::ranges::count(kBrokerSettings, setting) > 0)) {
        return bad_parameter(parameter,
                             fmt::format("the harness never changes the brokers of the existing "
                                         "cluster {}; use --start to vary brokers that it starts",
                                         system.name));
    }
    const bool shapes_topic = setting == "replication" || setting.starts_with("topic.");
    if (shapes_topic && !row.workload.stream.topic.empty())
        return bad_parameter(parameter, "the harness never alters an existing topic");
    if (scenario_key_of(parameter).ends_with(".payload_bytes") &&
        !row.workload.stream.payload_file.empty()) {
        return bad_parameter(parameter, "has no effect, because the values come from a file");
    }
    std::string property = setting.starts_with("client.") ? setting.substr(7) : "";
    for (const auto& [name, overriding] : kSettingProperties)
        if (name == setting) property = overriding;
    for (const char* prefix : {"producer.", "consumer.", "client."}) {
        const std::string stronger = prefix + property;
        if (stronger == setting || !settings.contains(stronger)) continue;
        return bad_parameter(parameter, fmt::format("the setting {} overrides it; remove that "
                                                    "setting, or vary it instead",
                                                    stronger));
    }
    return {};
}

// Replaces the row's durability class if the cell's settings rule that class out.  The name of a
// synced class depends on the number of replicas, and acks=0 promises nothing.
void fit_durability(Scenario& scenario, const Registry& registry) {
    Row& row = scenario.rows.front();
    std::vector<Durability> candidates = {row.durability};
    if (row.durability >= Durability::kDisk)
        candidates.insert(candidates.end(), {Durability::kQuorumDisk, Durability::kDisk});
    if (std::ranges::all_of(scenario.systems, speaks_kafka))
        candidates.push_back(Durability::kNone);
    for (const SystemSpec& system : scenario.systems) {
        const auto driver = registry.find(system.driver);
        const auto offered = driver ? (*driver)->capabilities(system.settings) : driver.error();
        if (!offered) return;  // check_against() reports the error.
        const auto& classes = offered->durabilities;
        std::erase_if(candidates, [&](Durability candidate) {
            const bool has_better = std::ranges::any_of(
                classes, [](Durability each) { return each != Durability::kNone; });
            if (candidate == Durability::kNone && candidate != row.durability) return has_better;
            return std::ranges::count(classes, candidate) == 0;
        });
    }
    if (!candidates.empty()) row.durability = candidates.front();
}

// Returns the first problem that check_against() found, without its line in the file at `path`.
Error cell_problem(const Error& error, const std::string& path,
                   const std::vector<SweepParameter>& parameters) {
    std::string text = error.message.substr(0, error.message.find('\n'));
    if (text.starts_with(path + ":")) text.erase(0, text.find(": ", path.size()) + 2);
    for (const SweepParameter& parameter : parameters) {
        // Any name that is not a key of the workload reaches the driver, even a misspelled key.
        const std::string hint = did_you_mean(parameter.name, kSweptWorkloadKeys);
        if (text.find(fmt::format("unknown setting \"{}\"", parameter.name)) != text.npos &&
            hint.starts_with(" (did"))
            return bad_parameter(parameter.name, "unknown parameter" + hint);
    }
    return Error{error.code, text};
}

// Returns the checked scenario of one combination, with one row and all of that row's systems.
Result<Scenario> combination_scenario(const std::vector<SweepParameter>& parameters,
                                      const std::vector<std::string>& values,
                                      const SweepSource& source, const Registry& registry) {
    std::vector<Override> overrides;
    overrides.reserve(parameters.size());
    for (std::size_t i = 0; i < parameters.size(); ++i) {
        const bool is_setting = !setting_of(parameters[i].name).empty();
        overrides.push_back(fmt::format("{}={}", scenario_key_of(parameters[i].name),
                                        is_setting ? toml_string(values[i]) : values[i]));
    }
    auto scenario = source(overrides);
    if (!scenario) return scenario;
    if (scenario->rows.size() != 1) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("a sweep needs one row, but the scenario has {}; choose one with "
                                 "--row, and move lists of values to --vary",
                                 scenario->rows.size())};
    }
    Row& row = scenario->rows.front();
    row.baseline = row.baseline_row = "";
    row.expect.clear();
    std::erase_if(scenario->systems, [&](const SystemSpec& system) {
        return std::ranges::count(row.systems, system.name) == 0;
    });
    // The parameters change the systems' settings, which the row's settings must not override.
    for (const SweepParameter& parameter : parameters)
        row.settings.erase(setting_of(parameter.name));
    for (SystemSpec& system : scenario->systems) {
        system.settings = merged_settings(system.settings, row.settings);
        for (const SweepParameter& parameter : parameters)
            WALRUS_RETURN_IF_ERROR(check_parameter_applies(parameter.name, system, row));
        WALRUS_RETURN_IF_ERROR(check_present(system, registry));
    }
    row.settings.clear();
    fit_durability(*scenario, registry);
    if (const Status valid = check_against(*scenario, registry); !valid)
        return cell_problem(valid.error(), scenario->path, parameters);
    return scenario;
}

// Returns the values of the combination with the number `index`.
std::vector<std::string> combination_at(const std::vector<SweepParameter>& parameters,
                                        std::size_t index) {
    std::vector<std::string> values(parameters.size());
    for (std::size_t i = parameters.size(); i-- > 0; index /= parameters[i].values.size())
        values[i] = parameters[i].values[index % parameters[i].values.size()];
    return values;
}

Status check_cell_count(double combinations, std::size_t systems) {
    if (combinations * static_cast<double>(systems) <= kMaxSweepCells) return {};
    return Error{Errc::kInvalidArgument,
                 fmt::format("{:.0f} combinations on {} system(s) exceed the limit of {} cells; "
                             "list fewer values, or split the sweep",
                             combinations, systems, kMaxSweepCells)};
}

}  // namespace

std::string scenario_key_of(const std::string& parameter) {
    if (parameter.starts_with("system.") || parameter.starts_with("row.")) return parameter;
    if (parameter.starts_with("workload.")) return "row.*." + parameter;
    if (parameter.find('.') != std::string::npos || parameter == "acks" || parameter == "retries") {
        for (const char* prefix :
             {"client.", "producer.", "consumer.", "topic.", "broker.", "feature.", "config."}) {
            if (parameter.starts_with(prefix)) return fmt::format("{}{}", kSettingPath, parameter);
        }
        return fmt::format("{}client.{}", kSettingPath, parameter);
    }
    std::string name = parameter;
    std::ranges::replace(name, '-', '_');
    if (name == "durability") return "row.*.durability";
    if (name == "record_bytes") name = "payload_bytes";
    if (name == "brokers") name = "nodes";
    const bool is_workload = std::ranges::count(kSweptWorkloadKeys, name) > 0;
    return fmt::format("{}{}", is_workload ? kWorkloadPath : kSettingPath, name);
}

Result<std::vector<SweepParameter>> parse_sweep_parameters(const std::vector<std::string>& texts) {
    std::vector<SweepParameter> parameters;
    std::set<std::string> keys;
    for (const std::string& text : texts) {
        auto parameter = parse_sweep_parameter(text);
        if (!parameter) return std::move(parameter).error();
        if (!keys.insert(scenario_key_of(parameter->name)).second)
            return bad_parameter(parameter->name, "is given twice; put all values into one list");
        parameters.push_back(std::move(*parameter));
    }
    return parameters;
}

Result<std::vector<SweepCell>> plan_sweep_cells(const std::vector<SweepParameter>& parameters,
                                                const SweepSource& source,
                                                const Registry& registry) {
    double combinations = 1;  // An integer could overflow.
    for (const SweepParameter& each : parameters)
        combinations *= static_cast<double>(each.values.size());
    std::vector<SweepCell> cells;
    std::map<std::string, std::string> labels;  // By what the combination runs.
    for (std::size_t index = 0; static_cast<double>(index) < combinations; ++index) {
        const std::vector<std::string> values = combination_at(parameters, index);
        const std::string label = describe_combination(parameters, values);
        auto scenario = combination_scenario(parameters, values, source, registry);
        if (!scenario) {
            const Error& error = scenario.error();
            if (label.empty() || error.message.starts_with("--")) return error;
            return Error{error.code, fmt::format("cannot run {}: {}", label, error.message)};
        }
        WALRUS_RETURN_IF_ERROR(check_cell_count(combinations, scenario->systems.size()));
        const auto [same, is_new] = labels.emplace(
            nlohmann::json(*scenario).dump(-1, ' ', true, nlohmann::json::error_handler_t::replace),
            label);
        if (!is_new) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("--vary: \"{}\" and \"{}\" would run the same measurement; "
                                     "remove one of the values",
                                     same->second, label)};
        }
        for (const SystemSpec& system : scenario->systems) {
            Scenario& own = cells.emplace_back(SweepCell{values, *scenario}).scenario;
            own.systems = {system};
            own.rows.front().systems = {system.name};
            if (!label.empty()) own.rows.front().name = label;
        }
    }
    return cells;
}

std::string describe_combination(const std::vector<SweepParameter>& parameters,
                                 const std::vector<std::string>& values) {
    std::vector<std::string> parts;
    parts.reserve(parameters.size());
    for (std::size_t i = 0; i < parameters.size(); ++i)
        parts.push_back(fmt::format("{}={}", parameters[i].name, values[i]));
    return fmt::format("{}", fmt::join(parts, ", "));
}

}  // namespace walrus::harness
