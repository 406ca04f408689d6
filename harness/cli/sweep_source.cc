#include "harness/cli/sweep_source.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <sstream>
#include <tuple>
#include <utility>

#include "harness/cli/benchmark_command.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/settings.h"
#include "harness/driver/shipped_files.h"
#include "harness/report/bundle.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/expectation.h"
#include "harness/scenario/saved_scenario.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {
namespace {

constexpr const char* kGeneratedSweepPath = "sweep";

Error bad_sweep_option(std::string_view option, std::string_view why) {
    return Error{Errc::kInvalidArgument, fmt::format("{}: {}", option, why)};
}

// Fails with `why` if the user has given an option for the workload that is not in `allowed`.
Status allow_only(const SweepArguments& arguments, const std::vector<std::string_view>& allowed,
                  std::string_view why) {
    for (const std::string& option : arguments.load_options)
        if (std::ranges::count(allowed, option) == 0) return bad_sweep_option(option, why);
    return {};
}

// Returns the overrides that make every row a search within the limit of --expect.
Result<std::vector<Override>> search_overrides(const SweepArguments& arguments) {
    const auto limit = parse_expectation(arguments.expect);
    if (!limit) return bad_sweep_option("--expect", limit.error().message);
    const bool is_end_to_end = limit->metric == ExpectedMetric::kEndToEndP99;
    if (!limit->is_upper_limit || (!is_end_to_end && limit->metric != ExpectedMetric::kProduceP99))
        return bad_sweep_option("--expect", "must be a limit such as 'p99<20ms' or 'e2e-p99<50ms'");
    std::vector<Override> overrides = {"row.*.measure=max-rate", "row.*.workload.load=open",
                                       "row.*.workload.rate_per_s=auto",
                                       fmt::format("row.*.p99={:.0f}ns", limit->limit),
                                       fmt::format("row.*.end_to_end={}", is_end_to_end)};
    if (!arguments.first_rate.empty()) {
        const std::uint64_t first = parse_whole_count(arguments.first_rate).value_or(0);
        if (first == 0)
            return bad_sweep_option("--first-rate", "must be a rate such as 500 or 20k");
        overrides.push_back(fmt::format("row.*.workload.rate_per_s={}", first));
    }
    const BenchArguments& bench = arguments.bench;
    if (bench.max_rate_per_s > 0)
        overrides.push_back(fmt::format("row.*.max_rate_per_s={}", bench.max_rate_per_s));
    overrides.push_back(fmt::format("repetitions={}", bench.repetitions.value_or(1)));
    return overrides;
}

// Returns the arguments with the largest value of the sweep, which decides the size limits.
BenchArguments with_largest_payload(BenchArguments bench,
                                    const std::vector<SweepParameter>& parameters) {
    const auto largest = [](const std::string& range) {
        return parse_bytes(range.substr(range.find('-') + 1)).value_or(0);
    };
    for (const SweepParameter& parameter : parameters) {
        if (scenario_key_of(parameter.name) == scenario_key_of("payload_bytes"))
            bench.payload_bytes = std::ranges::max(parameter.values, {}, largest);
    }
    return bench;
}

// Returns the scenario of systems without the Kafka protocol, which have no partitions or groups.
Result<std::string> append_scenario_text(const SweepArguments& arguments,
                                         const std::vector<SystemSpec>& systems,
                                         const Registry& registry) {
    WALRUS_RETURN_IF_ERROR(allow_only(arguments, {"--payload-bytes", "--producers", "--durability"},
                                      "needs systems that speak the Kafka protocol"));
    constexpr std::uint32_t kAppendsInFlight = 10'000;
    const BenchArguments& bench = arguments.bench;
    std::string tables;
    bool is_async = true;
    for (const SystemSpec& system : systems) {
        const auto driver = registry.find(system.driver);
        if (!driver) return driver.error();
        const auto offered = (*driver)->capabilities(system.settings);
        is_async = is_async && offered && offered->async_append;
        tables += system_toml(system);
    }
    return fmt::format(
        "name = \"sweep\"\n[workload]\nwriters = {}\noutstanding = {}\npayload_bytes = {}\n"
        "duration = \"5s\"\nwarmup = \"1s\"\n{}\n[[row]]\nname = \"highest rate\"\n{}",
        bench.producers, is_async ? kAppendsInFlight : 1, toml_string(bench.payload_bytes), tables,
        bench.durability.empty() ? "" : "durability = " + toml_string(bench.durability));
}

Result<std::string> started_scenario_text(const SweepArguments& arguments,
                                          const BenchArguments& bench, const Settings& settings,
                                          const Registry& registry) {
    std::vector<SystemSpec> systems;
    for (const std::string& name : arguments.start) {
        auto system = name.ends_with(".toml")
                          ? load_driver_file(std::filesystem::absolute(find_shipped_file(name)))
                          : SystemSpec{.name = name, .driver = name, .settings = {}};
        if (!system) return std::move(system).error();
        systems.push_back(std::move(*system));
    }
    if (!std::ranges::all_of(systems, speaks_kafka))
        return append_scenario_text(arguments, systems, registry);
    for (SystemSpec& system : systems) {
        system.settings = merged_settings(system.settings, settings);
        if (!bench.client_files.empty())
            system.settings["client_file"] = std::filesystem::absolute(bench.client_files.back());
    }
    const auto durability = parse_durability(bench.durability.empty() ? "disk" : bench.durability);
    if (!durability) return bad_sweep_option("--durability", durability.error().message);
    return bench_scenario_text(bench, std::move(systems),
                               {.partitions = bench.partitions,
                                .replication = bench.replication.value_or(0),
                                .durability = *durability});
}

Result<std::string> generated_scenario_text(const SweepArguments& arguments,
                                            const std::vector<SweepParameter>& parameters,
                                            std::vector<TopicFacts> clusters,
                                            const Registry& registry,
                                            std::vector<std::string>& notes) {
    BenchArguments bench = arguments.bench;
    bench.max_rate_per_s = 0;  // An override sets it.
    const BenchArguments largest = with_largest_payload(bench, parameters);
    if (!arguments.has_addresses()) {
        const auto settings = bench_settings(largest);
        if (!settings) return settings.error();
        return started_scenario_text(arguments, bench, *settings, registry);
    }
    const auto systems = bench_systems(largest);
    if (!systems) return systems.error();
    if (clusters.empty()) clusters = {{.partitions = 1, .replication = 1}};
    const auto topic = common_topic(bench, clusters, notes);
    if (!topic) return topic.error();
    return bench_scenario_text(bench, *systems, *topic);
}

// Returns a source that changes and keeps only the scenario file's row that --row selects.
Result<SweepSource> file_source(
    const SweepArguments& arguments,
    const std::function<std::vector<Override>(const std::vector<Override>&)>& all_overrides) {
    const std::string path = find_shipped_file(arguments.bench.addresses.front());
    const std::vector<Override> no_baselines = {"row.*.baseline=\"\"", "row.*.baseline_row=\"\""};
    auto whole = load_scenario(path, no_baselines);
    if (!whole) return std::move(whole).error();
    // The lists in a [[row]] expand to several rows, which have its line and extend its name.
    std::set<std::uint64_t> lines;
    for (const Row& row : whole->rows) lines.insert(row.line);
    const std::vector<std::string>& names = arguments.run.rows;
    if (const Status selected = select_rows(*whole, names);
        !selected && !select_rows(*whole, {names.front() + ", *"})) {
        return selected.error();
    }
    const std::uint64_t line = whole->rows.front().line;
    if (whole->rows.back().line != line) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("a sweep needs one row of {}; choose it with --row, such as --row "
                                 "'{}'",
                                 path, whole->rows.front().name)};
    }
    const std::string own_row =
        fmt::format("row.{}.", std::distance(lines.begin(), lines.find(line)));
    return SweepSource([=](const std::vector<Override>& own) -> Result<Scenario> {
        std::vector<Override> overrides = all_overrides(own);
        for (Override& change : overrides)
            if (change.starts_with("row.*.")) change.replace(0, 6, own_row);
        overrides.insert(overrides.end(), no_baselines.begin(), no_baselines.end());
        auto scenario = load_scenario(path, overrides);
        if (!scenario) return scenario;
        std::erase_if(scenario->rows, [&](const Row& row) { return row.line != line; });
        // If this selects nothing, the caller reports that several rows remain.
        if (scenario->rows.size() > 1) std::ignore = select_rows(*scenario, names);
        return scenario;
    });
}

// Returns a checksum of the lines of a properties file that have no secret.
std::string properties_checksum(const std::string& path, const SecretValues& secrets) {
    std::istringstream lines(read_whole_file(path).value_or(""));
    std::string kept;
    for (std::string line; std::getline(lines, line);) {
        if (line.starts_with("\xef\xbb\xbf")) line.erase(0, 3);
        std::erase(line, '\r');
        if (line.empty() || line.starts_with('#')) continue;
        if (!secrets.occur_in(line) && mask_secret_argument(line) == line) kept += line + "\n";
    }
    return sha256_hex(kept);
}

}  // namespace

bool SweepArguments::has_scenario_file() const {
    return bench.addresses.size() == 1 && bench.addresses.front().ends_with(".toml");
}

Result<SweepSource> make_sweep_source(const SweepArguments& arguments,
                                      const std::vector<SweepParameter>& parameters,
                                      const std::vector<TopicFacts>& clusters,
                                      const Registry& registry) {
    auto base = search_overrides(arguments);
    if (!base) return std::move(base).error();
    const BenchArguments& bench = arguments.bench;
    if (!bench.duration.empty()) base->push_back("row.*.workload.duration=" + bench.duration);
    if (!bench.warmup.empty()) base->push_back("row.*.workload.warmup=" + bench.warmup);
    base->insert(base->end(), arguments.run.overrides.begin(), arguments.run.overrides.end());
    const auto all_overrides = [common = std::move(*base)](const std::vector<Override>& own) {
        std::vector<Override> all = common;
        all.insert(all.end(), own.begin(), own.end());
        return all;
    };
    if (arguments.has_scenario_file()) {
        WALRUS_RETURN_IF_ERROR(allow_only(
            arguments, {}, "does not apply to a scenario file; change the scenario with --set"));
        return file_source(arguments, all_overrides);
    }
    if (!arguments.run.rows.empty()) return bad_sweep_option("--row", "needs a scenario file");
    SweepArguments complete = arguments;
    if (bench.duration.empty()) complete.bench.duration = BenchArguments().duration;
    std::vector<std::string> notes;
    auto text = generated_scenario_text(complete, parameters, clusters, registry, notes);
    if (!text) return std::move(text).error();
    return SweepSource(
        [all_overrides, toml = std::move(*text), notes](const auto& own) -> Result<Scenario> {
            auto scenario = parse_scenario(toml, kGeneratedSweepPath, all_overrides(own));
            if (!scenario) return first_problem(scenario.error(), kGeneratedSweepPath);
            scenario->name = "sweep";
            scenario->title = "One cell of a sweep";
            scenario->rows.front().name = "highest rate";
            scenario->notes = notes;
            return scenario;
        });
}

Settings sweep_inputs(const SweepArguments& arguments, const std::vector<SweepCell>& cells) {
    const RunArguments& run = arguments.run;
    std::error_code error;
    Settings inputs = {
        {"--workers", fmt::format("{}", fmt::join(run.workers, ","))},
        {"--data", run.data.empty() ? ""
                                    : std::filesystem::weakly_canonical(
                                          std::filesystem::absolute(run.data, error), error)
                                          .string()}};
    for (const SweepCell& cell : cells) {
        const std::string client = SettingsReader(cell.system().settings).text("client_file", "");
        for (const std::string& path : {client, cell.row().workload.stream.payload_file}) {
            const std::string name = "the checksum of " + path;
            if (path.empty() || inputs.contains(name)) continue;
            inputs[name] = path == client ? properties_checksum(path, secrets_of(cell.scenario))
                                          : sha256_hex(read_whole_file(path).value_or(""));
        }
    }
    return inputs;
}

}  // namespace walrus::harness
