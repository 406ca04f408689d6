#include "harness/resilience/ending/final_crash_plan.h"

#include <fmt/format.h>

#include <algorithm>

namespace walrus::harness {

FinalCrashPlan plan_final_crash(const ResilienceScenario& scenario, const SystemSpec& system) {
    using enum FinalCrashKind;
    const ResilienceCheck check = check_of(scenario.check, system.name);
    if (system.settings.contains("address")) return {kNone, "the harness did not start the system"};
    if (check.final_crash == kPowerLoss) return {kPowerLoss};
    if (check.final_crash != kAuto)
        return {check.final_crash,
                fmt::format("check.final_crash is {}", final_crash_name(check.final_crash))};
    // The scenario's own faults must cause that loss.
    if (std::ranges::count(check.expect, "lost-write") > 0)
        return {kNone, "the scenario expects lost records"};
    const Durability durability = durability_of(scenario, system);
    if (durability < Durability::kDisk) {
        return {
            durability == Durability::kNone ? kNone : kKill,
            fmt::format("durability class {} does not promise that", durability_name(durability))};
    }
    if (needs_fault_disk(scenario)) return {kPowerLoss};
    if (check.availability || scenario.sample_every_ns > 0 ||
        std::ranges::any_of(scenario.faults, limits_disk, &FaultPlan::kind))
        return {kKill, "FUSE would change the measured times"};
    if (scenario.disk_bytes > 0) return {kKill, "FUSE would change how the small disk fills up"};
    if (std::ranges::count(scenario.faults, FaultKind::kCommand, &FaultPlan::kind) > 0)
        return {kKill, "the fault commands may not work inside a private FUSE mount"};
    return {kPowerLoss};
}

DiskModel disk_model_of(const ResilienceScenario& scenario) {
    const bool cuts_power = std::ranges::any_of(scenario.faults, [](const FaultPlan& fault) {
        return fault.kind == FaultKind::kPowerLoss || fault.kind == FaultKind::kEioOnSync;
    });
    return cuts_power ? scenario.disk_model : DiskModel::kExt4;
}

}  // namespace walrus::harness
