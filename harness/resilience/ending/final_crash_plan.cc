#include "harness/resilience/ending/final_crash_plan.h"

#include <fmt/format.h>

#include <algorithm>

namespace walrus::harness {
namespace {

bool has_power_cuts(const ResilienceScenario& scenario) {
    return std::ranges::any_of(scenario.faults, [](const FaultPlan& fault) {
        return fault.kind == FaultKind::kPowerLoss || fault.kind == FaultKind::kEioOnSync;
    });
}

}  // namespace

FinalCrashPlan plan_final_crash(const ResilienceScenario& scenario, const SystemSpec& system) {
    using enum FinalCrashKind;
    const ResilienceCheck check = check_of(scenario.check, system.name);
    const Durability durability = durability_of(scenario, system);
    const bool is_only_sync_check = durability >= Durability::kDisk && !has_power_cuts(scenario);
    const bool is_started = !system.settings.contains("address");
    if (check.final_crash == kKill || check.final_crash == kNone) {
        return {is_started ? check.final_crash : kNone,
                fmt::format("{}check.final_crash is {}",
                            is_only_sync_check ? "syncs were not checked, because " : "",
                            final_crash_name(check.final_crash))};
    }
    const bool expects_loss = std::ranges::count(check.expect, "lost-write") > 0;
    const bool permits_loss = expects_loss || std::ranges::count(check.allow, "lost-write") > 0;
    FinalCrashPlan cut{.kind = kPowerLoss, .needs_power_cut = is_only_sync_check && !permits_loss};
    if (!is_started) return cut.reduced_to(kNone, "the harness did not start the system");
    if (check.final_crash == kPowerLoss) return cut;
    // The scenario's own faults must cause that loss.
    if (expects_loss) return {kNone, "the scenario expects lost records"};
    if (durability >= Durability::kDisk) return cut;
    return {durability == Durability::kNone ? kNone : kKill,
            fmt::format("durability class {} does not promise that", durability_name(durability))};
}

FinalCrashPlan plan_final_crash_on_hosts(const ResilienceScenario& scenario,
                                         const SystemSpec& system) {
    FinalCrashPlan plan = plan_final_crash(scenario, system);
    if (plan.kind != FinalCrashKind::kPowerLoss) return plan;
    return plan.reduced_to(FinalCrashKind::kKill, "none can be simulated on other hosts",
                           "run without --hosts");
}

std::string why_syncs_are_unproven(const FinalCrashPlan& plan) {
    if (!plan.needs_power_cut || plan.kind == FinalCrashKind::kPowerLoss) return "";
    return fmt::format(
        "the run cannot show a missing sync without a final power cut, and {}; {}{}accept "
        "unchecked syncs with --set check.final_crash={}",
        plan.limitation, plan.remedy, plan.remedy.empty() ? "" : ", or ",
        final_crash_name(plan.kind));
}

DiskModel disk_model_of(const ResilienceScenario& scenario) {
    return has_power_cuts(scenario) ? scenario.disk_model : DiskModel::kExt4;
}

}  // namespace walrus::harness
