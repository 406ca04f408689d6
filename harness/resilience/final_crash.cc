#include "harness/resilience/final_crash.h"

#include <fmt/format.h>

#include <filesystem>
#include <map>

#include "harness/resilience/fault/disk_fault.h"
#include "harness/resilience/fault/fault.h"
#include "harness/resilience/timeouts.h"
#include "harness/runner/run_identity.h"

namespace walrus::harness {
namespace {

using CrashedNodes = std::map<std::uint32_t, std::unique_ptr<Fault>>;

bool is_serving(const EndingContext& context, std::uint32_t node) {
    return !context.health.has_exited(node) &&
           !context.health.down().contains(context.system.nodes()->facts(node).name);
}

bool has_intact_majority(const EndingContext& context) {
    const std::uint32_t count = context.system.nodes()->count();
    std::uint32_t intact = 0;
    for (std::uint32_t node = 0; node < count; ++node) {
        if (is_serving(context, node) && !context.health.is_damaged(node)) ++intact;
    }
    return intact > count / 2;
}

// Returns the planned crash, or a weaker one if the state of the system requires that.
FinalCrashPlan feasible_crash(const EndingContext& context, const RunSoFar& run) {
    using enum FinalCrashKind;
    const ProveRequest& request = context.request;
    const Nodes* nodes = context.system.nodes();
    const FinalCrashPlan& plan = request.final_crash;
    if (plan.kind == kNone && !plan.limitation.empty()) return plan;
    if (nodes == nullptr)
        return plan.reduced_to(kNone, "the harness started no process for the system");
    if (plan.kind == kNone) return plan;
    context.health.check_exits();
    // A failed node fails the run, and so does an unreadable log unless a node may refuse to start.
    if (context.health.has_failure()) return {kNone, "a node had already failed"};
    if (!has_intact_majority(context))
        return plan.reduced_to(kNone, "no majority of the nodes was intact");
    if (!run.is_readable) {
        return {kNone, "the log was already unreadable",
                plan.needs_power_cut && request.scenario.check.may_refuse};
    }
    // Volumes exist only for disk limits, whose faults have already checked this.
    if (plan.kind == kPowerLoss && request.disk != nullptr &&
        !check_records_on_disk(*request.disk, request.scenario.load, run.acknowledged,
                               bytes_outside_data(*nodes))) {
        return plan.reduced_to(kKill, "the records were not written to the nodes' data directories",
                               "configure the system to store its records in {data}");
    }
    return plan;
}

// Returns true if searching and archiving the data is cheap enough to do in every run.
bool has_little_data(const Nodes& nodes) {
    constexpr std::uint64_t kMaxBytes = 16 << 20;
    std::uint64_t bytes = 0;
    for (std::uint32_t node = 0; node < nodes.count(); ++node)
        bytes += stored_bytes(nodes.facts(node).data);
    return bytes <= kMaxBytes;
}

// Crashes the nodes simultaneously, and starts them again without waiting for them.
Status crash_and_start(const CrashedNodes& faults) {
    std::vector<ProcessSignal*> signals;
    signals.reserve(faults.size());
    for (const auto& [node, fault] : faults) signals.push_back(fault->prepare());
    for (ProcessSignal* signal : signals) signal->send();
    for (const auto& [node, fault] : faults) fault->after_signals();
    Status status;
    for (const auto step : {&Fault::inject, &Fault::heal}) {
        for (const auto& [node, fault] : faults) {
            const auto done = (*fault.*step)();
            if (!done && status) status = done.error();
        }
    }
    return status;
}

}  // namespace

FinalCrashOutcome run_final_crash(const EndingContext& context, const RunSoFar& run) {
    const ProveRequest& request = context.request;
    const FinalCrashPlan plan = feasible_crash(context, run);
    context.history.final_crash({.kind = std::string(final_crash_name(plan.kind)),
                                 .limitation = plan.limitation,
                                 .at_ns = context.clock.monotonic_ns()});
    if (const std::string why = why_syncs_are_unproven(plan); !why.empty())
        context.history.note(why);
    if (plan.kind == FinalCrashKind::kNone) return {};

    FinalCrashOutcome outcome{.has_crashed = true};
    PowerCutRecorder recorder(
        {.run_id = request.run_id,
         .bundle = std::filesystem::path(request.logs).parent_path(),
         .system = as_file_name(request.system),
         .state_limit_bytes = request.scenario.disk_state_limit_bytes,
         .on_cut = [&](const PowerCutRecord& cut) { outcome.power_cuts.push_back(cut); }});
    SeededRandom random(request.scenario.seed);
    Nodes& nodes = *context.system.nodes();
    const FaultTools tools{
        .nodes = nodes,
        .random = random,
        .disk = request.disk,
        .start_timeout_ms = restart_timeout_ms(request.scenario, request.system),
        .disks = request.disks,
        .power_cuts =
            plan.kind == FinalCrashKind::kPowerLoss && has_little_data(nodes) ? &recorder : nullptr,
        .fault_id = run.faults};
    const FaultPlan crash{.kind = plan.kind == FinalCrashKind::kKill ? FaultKind::kKill
                                                                     : FaultKind::kPowerLoss};
    CrashedNodes faults;
    for (std::uint32_t node = 0; node < nodes.count(); ++node) {
        if (is_serving(context, node)) faults[node] = make_fault(crash, tools, node);
    }
    const Status started = crash_and_start(faults);
    if (!started)
        context.history.note(
            fmt::format("cannot inject the final crash: {}", started.error().message));
    for (const auto& [node, fault] : faults) {
        const auto ready = started ? fault->await_healed() : started.error();
        if (ready) continue;
        context.health.mark_down(nodes.facts(node).name);
        if (started && !context.health.is_damaged(node))
            context.health.restart_failed(node, ready.error());
    }
    outcome.can_serve = !context.health.has_failure() && has_intact_majority(context);
    return outcome;
}

}  // namespace walrus::harness
