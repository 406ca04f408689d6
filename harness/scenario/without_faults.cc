#include "harness/scenario/without_faults.h"

#include <algorithm>
#include <filesystem>
#include <sstream>

#include "harness/scenario/driver_file.h"
#include "harness/scenario/scenario_parts.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {

Result<std::string> scenario_without_faults(const ProofTask& task, const SystemSpec& system) {
    const ResilienceScenario& scenario = task.scenario;
    std::vector<Override> overrides = task.overrides;
    overrides.emplace_back("phases.fault=1s");
    overrides.push_back("load.durability=" +
                        std::string(durability_name(durability_of(scenario, system))));
    std::error_code error;
    if (!scenario.load.stream.payload_file.empty()) {
        overrides.push_back(
            "load.payload_file=" +
            toml_string(
                std::filesystem::absolute(scenario.load.stream.payload_file, error).string()));
    }
    auto root = parse_toml(task.text, scenario.path, overrides);
    if (!root) return std::move(root).error();
    for (const char* key : {"availability", "fault", "fault_title", "operator", "sample_every",
                            "seed", "system", "title"}) {
        root->erase(key_as_written(*root, key));
    }
    // Anomalies that accompany an expected one are allowed only because of the original faults.
    const ResilienceCheck check = check_of(scenario.check, system.name);
    toml::array allowed;
    if (check.expect.empty()) allowed.insert(allowed.end(), check.allow.begin(), check.allow.end());
    toml::table kept{{"allow", std::move(allowed)},
                     {"timeout_multiplier", static_cast<std::int64_t>(check.timeout_multiplier)}};
    if (const toml::table* given = (*root)["check"].as_table()) {
        if (const auto timeout = (*given)[key_as_written(*given, "recovery_timeout")])
            kept.insert("recovery_timeout", timeout);
    }
    if (check.final_crash != FinalCrashKind::kAuto)
        kept.insert("final_crash", std::string(final_crash_name(check.final_crash)));
    if (check.linearizable_reads) kept.insert("linearizable_reads", true);
    // In the file, may_refuse concerns the original faults.  As an override, it concerns the new
    // ones.
    if (std::ranges::count(task.overrides, "check.may_refuse=true") > 0)
        kept.insert("may_refuse", true);
    root->insert_or_assign("check", std::move(kept));
    SystemSpec located = system;
    if (system.driver == kCommandDriver) {
        std::string& directory = located.settings["driver_dir"];
        directory = std::filesystem::absolute(directory, error).lexically_normal();
    }
    std::ostringstream text;
    text << toml::toml_formatter(*root, toml::format_flags::none) << "\n" << system_toml(located);
    return text.str();
}

}  // namespace walrus::harness
