#include "harness/scenario/without_faults.h"

#include <algorithm>

#include "harness/scenario/saved_scenario.h"
#include "harness/scenario/scenario_files.h"
#include "harness/scenario/scenario_parts.h"
#include "harness/scenario/toml_document.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {

Result<std::string> scenario_without_faults(const ProofTask& task, const SystemSpec& system) {
    const ResilienceScenario& scenario = task.scenario;
    auto resolved = resolved_scenario_text(task);
    if (!resolved) return resolved;
    std::vector<Override> overrides;
    overrides.emplace_back("phases.fault=1s");
    overrides.push_back("load.durability=" +
                        std::string(durability_name(durability_of(scenario, system))));
    auto root = parse_toml(*resolved, scenario.path, overrides);
    if (!root) return std::move(root).error();
    for (const char* key : {"availability", "directory", "fault", "fault_title", "operator",
                            "sample_every", "seed", "system", "title"}) {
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
    located.settings = with_absolute_paths(system.settings);
    return document_text(*root) + system_toml(located);
}

}  // namespace walrus::harness
