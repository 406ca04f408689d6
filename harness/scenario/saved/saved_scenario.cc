#include "harness/scenario/saved_scenario.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/secrets.h"
#include "harness/driver/shell_word.h"
#include "harness/scenario/resilience_secrets.h"
#include "harness/scenario/scenario_files.h"
#include "harness/scenario/scenario_json.h"
#include "harness/scenario/scenario_parts.h"
#include "harness/scenario/toml_document.h"
#include "harness/scenario/toml_text.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr const char* kPortableBenchmark = "/scenario-with-files.json";

toml::table settings_table(const Settings& settings) {
    toml::table table;
    for (const auto& [name, value] : settings) {
        const auto number = parse_number<std::int64_t>(value);
        if (number && std::to_string(*number) == value) {
            table.insert(name, *number);
        } else {
            table.insert(name, value);
        }
    }
    return table;
}

// Removes the systems that `scenario` does not have, and the anomalies that are expected of them.
void keep_own_systems(toml::table& root, const ResilienceScenario& scenario) {
    const auto has = [&](const std::string& name) {
        return std::ranges::count(scenario.systems, name, &SystemSpec::name) > 0;
    };
    toml::array& systems = *root["system"].as_array();
    for (auto it = systems.begin(); it != systems.end();)
        it = has((*it->as_table())["name"].value_or(std::string())) ? it + 1 : systems.erase(it);
    if (scenario.check.expect_of.empty() || has(scenario.check.expect_of)) return;
    toml::table& check = *root["check"].as_table();
    check.erase(std::string(key_as_written(check, "expect_of")));
    check.erase("allow");
    // The list `expect` can also hold limits, which apply to every system.
    toml::array limits;
    if (const toml::array* expected = check["expect"].as_array()) {
        for (const toml::node& each : *expected)
            if (std::ranges::count(scenario.check.expect, each.value_or(std::string())) == 0)
                limits.push_back(each);
    }
    check.insert_or_assign("expect", std::move(limits));
}

// Makes the paths absolute in the settings that steps give to a system, and returns those settings.
std::vector<Settings> resolve_step_settings(toml::table& root) {
    std::vector<Settings> all;
    Problems ignored("");
    for (std::size_t i = 0; root["fault"][i]; ++i) {
        toml::table& step = *root["fault"][i].as_table();
        if (!step.contains("settings")) continue;
        all.push_back(with_absolute_paths(TomlTable(step, "", ignored).settings("settings")));
        step.insert_or_assign("settings", settings_table(all.back()));
    }
    return all;
}

// Returns the resolved scenario.  With `files`, its paths are relative to the base of these.
Result<toml::table> resolved_table(const ProofTask& task, ScenarioFiles* files) {
    const ResilienceScenario& scenario = task.scenario;
    auto root = parse_toml(task.text, scenario.path, task.overrides);
    if (!root) return root;
    root->insert_or_assign("kind", "resilience");
    root->insert_or_assign("seed", static_cast<std::int64_t>(scenario.seed & INT64_MAX));
    root->erase("directory");
    bool has_commands = false;
    for (std::size_t i = 0; i < scenario.faults.size(); ++i) {
        for (const char* key : {"inject", "heal", "verify"}) {
            toml::value<std::string>* command = (*root)["fault"][i][key].as_string();
            if (command == nullptr) continue;
            has_commands = true;
            if (files != nullptr)
                *command = files->add_fault_command(command->get(), scenario.directory);
        }
    }
    if (has_commands) root->insert("directory", real_directory(scenario.directory).string());
    keep_own_systems(*root, scenario);
    const std::vector<Settings> step_settings = resolve_step_settings(*root);
    for (std::size_t i = 0; i < scenario.systems.size(); ++i) {
        Settings settings = with_absolute_paths(scenario.systems[i].settings);
        if (files != nullptr) settings = files->add_settings(settings, step_settings);
        (*root)["system"][i].as_table()->insert_or_assign("settings", settings_table(settings));
    }
    if (const std::string& payload = scenario.load.stream.payload_file; !payload.empty()) {
        toml::table& load = *(*root)[key_as_written(*root, "load")].as_table();
        load.insert_or_assign(
            std::string(key_as_written(load, "payload_file")),
            files != nullptr ? files->add_file(payload) : (real_directory("") / payload).string());
    }
    return root;
}

// Returns the benchmark with paths that are relative to the base of `files`.
Scenario portable_benchmark(Scenario portable, ScenarioFiles& files) {
    std::vector<Settings> row_settings;
    for (Row& row : portable.rows) {
        std::string& payload = row.workload.stream.payload_file;
        if (!payload.empty()) payload = files.add_file(payload);
        row.settings = with_absolute_paths(row.settings);
        row_settings.push_back(row.settings);
    }
    for (SystemSpec& system : portable.systems)
        system.settings = files.add_settings(system.settings, row_settings);
    return portable;
}

Scenario masked_benchmark(Scenario scenario, const SecretValues& secrets) {
    const auto mask = [&](Settings& settings) {
        for (auto& [name, value] : settings) value = secrets.mask_setting(name, value);
    };
    for (SystemSpec& system : scenario.systems) mask(system.settings);
    for (Row& row : scenario.rows) mask(row.settings);
    scenario.title = secrets.mask(scenario.title);
    return scenario;
}

// Adds the --set option for each masked value below `node`, whose own key is `key`.
void find_masked_keys(const toml::node& node, const std::string& key,
                      std::vector<std::string>& keys) {
    if (const std::string value = node.value_or(std::string());
        value.find(kMaskedSecret) != std::string::npos) {
        keys.push_back(fmt::format("--set {}={}", quoted_for_shell(key),
                                   value == kMaskedSecret ? "VALUE" : quoted_for_shell(value)));
    }
    if (const toml::table* table = node.as_table()) {
        for (const auto& [name, child] : *table)
            find_masked_keys(child, fmt::format("{}.{}", key, name.str()), keys);
    } else if (const toml::array* array = node.as_array()) {
        for (std::size_t i = 0; i < array->size(); ++i)
            find_masked_keys((*array)[i], fmt::format("{}.{}", key, i), keys);
    }
}

void find_masked_keys(const Settings& settings, const std::string& key,
                      std::vector<std::string>& keys) {
    find_masked_keys(settings_table(settings), key + ".settings", keys);
}

Status require_secrets(const std::string& path, const std::vector<std::string>& options) {
    if (options.empty()) return {};
    return Error{Errc::kInvalidArgument,
                 fmt::format("cannot run {}: its secrets were masked when it was saved; pass these "
                             "options with the secrets in place of VALUE and {}:\n  {}",
                             path, kMaskedSecret, fmt::join(options, "\n  "))};
}

// Applies "LIST.ELEMENT.settings.NAME=VALUE" to the systems or the rows.  Returns true if it fits.
template <class Element>
bool override_setting(std::vector<Element>& elements, std::string_view list,
                      const Override& change) {
    const std::size_t equals = change.find('=');
    if (equals == std::string::npos) return false;
    const std::string text = change.substr(equals + 1);
    const toml::table parsed = parse_toml("v = " + text, "", {}).value_or(toml::table());
    bool fits = false;
    for (std::size_t i = 0; i < elements.size(); ++i) {
        for (const std::string& selector :
             {std::string("*"), std::to_string(i), elements[i].name}) {
            const std::string prefix = fmt::format("{}.{}.settings.", list, selector);
            if (!change.starts_with(prefix) || prefix.size() >= equals) continue;
            elements[i].settings[change.substr(prefix.size(), equals - prefix.size())] =
                parsed["v"].value_or(text);
            fits = true;
        }
    }
    return fits;
}

// Returns the overrides that insert the driver files, which 0.6.0 saved as driver-NAME.toml.
std::vector<Override> recorded_driver_settings(const std::string& bundle, const toml::table& root) {
    std::vector<Override> overrides;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(bundle, error)) {
        if (!entry.path().filename().string().starts_with("driver-")) continue;
        const toml::table saved =
            parse_toml(read_whole_file(entry.path()).value_or(""), entry.path(), {})
                .value_or(toml::table());
        const toml::table* settings = saved["system"][0]["settings"].as_table();
        for (std::size_t i = 0; settings != nullptr && root["system"][i]; ++i) {
            if (root["system"][i]["name"] == saved["system"][0]["name"].value_or(std::string()))
                overrides.push_back(
                    fmt::format("system.{}.settings={}", i, inline_toml(*settings)));
        }
    }
    return overrides;
}

}  // namespace

Result<std::string> resolved_scenario_text(const ProofTask& task) {
    const auto root = resolved_table(task, nullptr);
    if (!root) return root.error();
    return document_text(*root);
}

SecretValues secrets_of(const ProofTask& task) {
    ScenarioFiles files;
    return resolved_table(task, &files) ? files.secrets() : SecretValues();
}

SecretValues secrets_of(const Scenario& scenario) {
    ScenarioFiles files;
    portable_benchmark(scenario, files);
    return files.secrets();
}

Scenario without_secrets(Scenario scenario) {
    const SecretValues secrets = secrets_of(scenario);
    return masked_benchmark(std::move(scenario), secrets);
}

Status save_scenario(const ProofTask& task, const std::string& path, const std::string& comment) {
    ScenarioFiles files(std::filesystem::path(path).parent_path());
    auto root = resolved_table(task, &files);
    if (!root) return std::move(root).error();
    const auto record = files.copy();
    if (!record) return record.error();
    std::string header = fmt::format("# {}\n", comment);
    if (const std::optional<FilesRecord>& saved = *record) {
        root->insert_or_assign("directory",
                               saved->left_out.empty() ? saved->copy : saved->original);
        if (!saved->left_out.empty())
            header +=
                "# It uses the original directory, because files.json lists files that were left "
                "out.\n";
    }
    return write_whole_file(path,
                            header + mask_scenario_text(document_text(*root), files.secrets()));
}

Status save_benchmark_files(const Scenario& scenario, const std::string& bundle) {
    ScenarioFiles files(bundle);
    const Scenario portable = portable_benchmark(scenario, files);
    if (const auto record = files.copy(); !record) return record.error();
    if (portable.systems == scenario.systems && portable.rows == scenario.rows) return {};
    return write_whole_file(
        bundle + kPortableBenchmark,
        nlohmann::json(masked_benchmark(portable, files.secrets())).dump(2) + "\n");
}

Result<std::vector<Override>> recorded_overrides(const std::string& bundle) {
    const auto result = read_whole_file(bundle + "/result.json");
    const auto text = result ? read_whole_file(bundle + "/scenario.toml") : result;
    if (!text) return text.error();
    try {
        const auto document = nlohmann::json::parse(*result);
        if (document.value("overrides_are_applied", false)) return std::vector<Override>();
        auto overrides = document.at("overrides").get<std::vector<Override>>();
        const auto root = parse_toml(*text, bundle + "/scenario.toml", overrides);
        if (!root) return root.error();
        for (Override& change : recorded_driver_settings(bundle, *root))
            overrides.push_back(std::move(change));
        overrides.push_back(
            fmt::format("seed={}", document.at("run").at("seed").get<std::uint64_t>()));
        return overrides;
    } catch (const nlohmann::json::exception& error) {
        return Error{Errc::kCorruption, fmt::format("{}/result.json: {}", bundle, error.what())};
    }
}

Result<Scenario> load_saved_benchmark(const std::string& bundle, const std::string& directory,
                                      const std::vector<Override>& overrides) {
    std::error_code ignored;
    const bool is_portable = std::filesystem::exists(bundle + kPortableBenchmark, ignored);
    const std::string path = bundle + (is_portable ? kPortableBenchmark : "/scenario.json");
    const auto text = read_whole_file(path);
    if (!text) return text.error();
    Scenario scenario;
    try {
        nlohmann::json::parse(*text).get_to(scenario);
    } catch (const nlohmann::json::exception& error) {
        return Error{Errc::kCorruption, fmt::format("cannot read {}: {}", path, error.what())};
    }
    scenario.path = path;
    // The runner appends the conditions to the title.
    if (!scenario.conditions.empty())
        scenario.title = scenario.title.substr(0, scenario.title.rfind(" (under "));
    const std::filesystem::path base(directory);
    for (SystemSpec& system : scenario.systems) {
        if (const auto found = system.settings.find("driver_dir");
            found != system.settings.end() && !base.empty())
            found->second = is_portable ? base / found->second : base;
    }
    for (Row& row : scenario.rows) {
        std::string& payload = row.workload.stream.payload_file;
        if (!payload.empty()) payload = base / payload;
    }
    for (const Override& change : overrides) {
        if (override_setting(scenario.systems, "system", change) ||
            override_setting(scenario.rows, "row", change))
            continue;
        return Error{Errc::kInvalidArgument,
                     fmt::format("--set {}: the replay of a benchmark can change only settings, as "
                                 "in system.0.settings.NAME=VALUE",
                                 change.substr(0, change.find('=')))};
    }
    return scenario;
}

Status check_secrets_supplied(const ProofTask& task) {
    const auto root = parse_toml(task.text, task.scenario.path, task.overrides);
    if (!root) return root.error();
    std::vector<std::string> keys;
    const toml::array* systems = (*root)["system"].as_array();
    for (std::size_t i = 0; systems != nullptr && i < systems->size(); ++i) {
        const std::string name = (*root)["system"][i]["name"].value_or(std::string());
        if (std::ranges::count(task.scenario.systems, name, &SystemSpec::name) > 0)
            find_masked_keys((*systems)[i], fmt::format("system.{}", i), keys);
    }
    if (const toml::node* faults = root->get("fault")) find_masked_keys(*faults, "fault", keys);
    return require_secrets(task.scenario.path, keys);
}

Status check_secrets_supplied(const Scenario& scenario) {
    std::vector<std::string> keys;
    for (std::size_t i = 0; i < scenario.systems.size(); ++i)
        find_masked_keys(scenario.systems[i].settings, fmt::format("system.{}", i), keys);
    for (std::size_t i = 0; i < scenario.rows.size(); ++i)
        find_masked_keys(scenario.rows[i].settings, fmt::format("row.{}", i), keys);
    return require_secrets(scenario.path, keys);
}

}  // namespace walrus::harness
