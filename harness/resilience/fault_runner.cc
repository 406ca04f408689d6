#include "harness/resilience/fault_runner.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>

#include "harness/resilience/fault/command_fault.h"
#include "harness/resilience/fault/disk_fault.h"
#include "harness/resilience/history/curves.h"
#include "harness/resilience/timeouts.h"
#include "harness/runner/run_identity.h"

namespace walrus::harness {
namespace {

// How long the nodes run with stalled syncs before all of them lose power.
constexpr std::uint64_t kSyncStallNs = 100'000'000;
constexpr std::uint64_t kAckPollNs = 5'000'000;

}  // namespace

FaultRunner::FaultRunner(Parts parts)
    : parts_(std::move(parts)),
      random_(parts_.request.scenario.seed),
      power_cuts_(
          {.run_id = parts_.request.run_id,
           .bundle = std::filesystem::path(parts_.request.logs).parent_path(),
           .system = as_file_name(parts_.request.system),
           .state_limit_bytes = parts_.request.scenario.disk_state_limit_bytes,
           .on_cut = [this](const PowerCutRecord& cut) { parts_.history.power_cut(cut); }}) {
    if (parts_.request.network != nullptr) shaper_.emplace(*parts_.request.network);
}

void FaultRunner::run(std::uint64_t begin_ns) {
    const ResilienceScenario& scenario = parts_.request.scenario;
    for (const DueFault& due : due_faults(scenario)) {
        parts_.clock.wait_until(begin_ns + due.at_ns);
        wait_for_acks(due.plan->after_acks);
        if (!must_stop()) run_plan(*due.plan);
        if (must_stop()) break;
    }
    while (!lasting_.empty()) {
        auto [plan, active] = std::move(lasting_.front());
        lasting_.erase(lasting_.begin());
        heal(*plan, active);
    }
    if (!must_stop()) parts_.clock.wait_until(begin_ns + scenario.phases.fault_ns);
}

bool FaultRunner::must_stop() {
    if (!is_obstructed()) parts_.health.check_exits();
    return has_stalled_ || parts_.health.has_failure() || !parts_.system.check_client();
}

bool FaultRunner::is_obstructed() const {
    return std::ranges::any_of(lasting_, [](const auto& lasting) {
        const FaultKind kind = lasting.first->kind;
        return kind != FaultKind::kSlowDisk && kind != FaultKind::kSlow &&
               kind != FaultKind::kThrottleDisk && kind != FaultKind::kThrottleLink &&
               kind != FaultKind::kSlowDns && kind != FaultKind::kLoadBurst &&
               !is_object_store_fault(kind);
    });
}

void FaultRunner::wait_for_acks(std::uint64_t count) {
    const std::uint64_t target = parts_.acknowledged() + count;
    const auto is_over = [&] { return parts_.acknowledged() >= target || must_stop(); };
    if (parts_.clock.poll_until(write_timeout_ns(parts_.request.scenario.check), kAckPollNs,
                                is_over))
        return;
    parts_.history.note(
        fmt::format("after_acks = {}: timed out waiting for the acknowledgements", count));
    has_stalled_ = true;
}

Result<std::vector<FaultRunner::Target>> FaultRunner::find_targets(const FaultPlan& plan) {
    if (!plan.has_target) return std::vector<Target>{{.name = "the cluster"}};
    Nodes* nodes = parts_.system.nodes();
    if (nodes == nullptr && plan.kind != FaultKind::kCommand) {
        return Error{Errc::kUnsupported,
                     "faults can be injected only into brokers that the harness started; for a "
                     "running cluster, use kind = \"command\""};
    }
    std::vector<Target> targets;
    targets.reserve(plan.nodes.size());
    for (const std::string& name : plan.nodes) {
        targets.push_back({name, nodes == nullptr ? std::nullopt : node_index(name)});
    }
    if (targets.empty() && nodes != nullptr) {
        const auto found = nodes->find(plan.target);
        if (!found) return found.error();
        for (const std::uint32_t node : *found) targets.push_back({nodes->facts(node).name, node});
    }
    if (plan.except && nodes != nullptr) {
        const auto spared = nodes->find(*plan.except);
        if (!spared) return spared.error();
        std::erase_if(targets, [&](const Target& target) {
            return std::ranges::count(*spared, *target.node) > 0;
        });
    }
    if (targets.empty()) return Error{Errc::kNotFound, "no node has this role"};
    std::erase_if(targets, [&](const Target& target) {
        return target.node && parts_.health.is_lost(*target.node);
    });
    if (targets.empty()) return Error{Errc::kNotFound, "the node was lost in an earlier fault"};
    // The named nodes form one side together, so there is only one fault.
    if (plan.kind == FaultKind::kHalves && plan.nodes.size() > 1) {
        return std::vector<Target>{
            {fmt::format("{}", fmt::join(plan.nodes, "+")), targets[0].node}};
    }
    for (std::size_t left = targets.size(); plan.most > 0 && left > plan.most; --left) {
        targets.erase(targets.begin() + static_cast<std::ptrdiff_t>(random_.below(left)));
    }
    return targets;
}

void FaultRunner::run_plan(const FaultPlan& plan) {
    const auto targets = find_targets(plan);
    if (!targets) {
        parts_.history.note(fmt::format("{} of {}: {}", fault_name(plan.kind),
                                        role_name(plan.target), targets.error().message));
        return;
    }
    if (!plan.in_turn) return inject(plan, *targets);
    for (const Target& target : *targets) {
        if (!must_stop()) inject(plan, std::span(&target, 1));
    }
}

bool FaultRunner::await_may_stop(std::span<const Target> targets) {
    for (const Target& target : targets) {
        if (has_stalled_ || !target.node) break;
        const Status allowed =
            parts_.system.nodes()->broker_admin()->await_may_stop(*target.node, start_timeout_ms());
        if (allowed) continue;
        parts_.history.stall(
            fmt::format("{} was not safe to stop within {} s, so no further fault was injected: {}",
                        target.name, start_timeout_ms() / 1000, allowed.error().message));
        has_stalled_ = true;
    }
    return !has_stalled_;
}

std::unique_ptr<Fault> FaultRunner::make(const FaultPlan& plan, const Target& target,
                                         std::uint32_t id) {
    const ProveRequest& request = parts_.request;
    if (plan.kind == FaultKind::kLoadBurst) {
        return make_load_burst(plan.load_factor, parts_.pace, parts_.clock, parts_.history);
    }
    if (plan.kind != FaultKind::kCommand) {
        return make_fault(
            plan,
            {.nodes = *parts_.system.nodes(),
             .random = random_,
             .network = request.network,
             .disk = request.disk,
             .record = parts_.some_record(),
             .start_timeout_ms = start_timeout_ms(),
             .clocks = request.clocks,
             .disks = request.disks,
             .shaper = shaper_ ? &*shaper_ : nullptr,
             .dns = request.dns,
             .destroys_quorum = request.destroys_quorum,
             .is_destroyed = [this](std::uint32_t node) { return destroyed_.contains(node); },
             .power_cuts = &power_cuts_,
             .fault_id = id,
             .object_store = request.object_store},
            *target.node);
    }
    Settings placeholders = {{"node", target.name}};
    std::error_code error;
    if (target.node) {
        const NodeFacts facts = parts_.system.nodes()->facts(*target.node);
        placeholders.insert({{"address", facts.address},
                             {"data", std::filesystem::absolute(facts.data, error)},
                             {"pid", fmt::format("{}", facts.pid)}});
    }
    return make_command_fault(
        plan, {.placeholders = std::move(placeholders),
               .working_directory = std::filesystem::path(request.scenario.path).parent_path(),
               .state_directory = request.directory,
               .id = id});
}

void FaultRunner::start_together(const FaultPlan& plan, std::vector<ActiveFault>& active) {
    std::vector<ProcessSignal*> signals;
    for (ActiveFault& each : active) {
        if (ProcessSignal* signal = each.fault->prepare()) signals.push_back(signal);
    }
    // The wait exposes a system that acknowledges only just before it syncs.  If some nodes keep
    // their power, it would instead give lagging replicas time to catch up, and so hide a loss.
    if (plan.kind == FaultKind::kPowerLoss && active.size() == parts_.system.nodes()->count()) {
        parts_.clock.wait_until(parts_.clock.monotonic_ns() + kSyncStallNs);
        // Preparing again finds the processes that the nodes started meanwhile.
        for (ActiveFault& each : active) each.fault->prepare();
    }
    if (!signals.empty()) {
        for (const ActiveFault& each : active) record(plan, each, "begun", std::string());
        for (ProcessSignal* signal : signals) signal->send();
        for (ActiveFault& each : active) each.fault->after_signals();
    }
    for (ActiveFault& each : active) {
        if (signals.empty()) record(plan, each, "begun", std::string());
        const auto injected = each.fault->inject();
        if (!injected) each.injection_error = injected.error().message;
        record(plan, each, "witnessed", injected);
        if (plan.kind == FaultKind::kDestroy) destroyed_.insert(*each.target.node);
        if (plan.kind == FaultKind::kDestroy || (injected && plan.kind == FaultKind::kCorrupt))
            parts_.health.mark_damaged(*each.target.node);
        if (injected && plan.kind == FaultKind::kTerm)
            parts_.health.check_shutdown(*each.target.node);
    }
}

void FaultRunner::check_disk_is_used(std::uint64_t acknowledged) {
    // Only the first fault is checked, because a restart writes files that hold no records.
    const ProveRequest& request = parts_.request;
    if ((request.disk == nullptr && request.disks == nullptr) ||
        std::exchange(has_checked_disk_, true))
        return;
    const Nodes& nodes = *parts_.system.nodes();
    const Status used = request.disk == nullptr
                            ? check_records_in_data(nodes, request.scenario.load, acknowledged)
                            : check_records_on_disk(*request.disk, request.scenario.load,
                                                    acknowledged, bytes_outside_data(nodes));
    if (!used) parts_.history.note(used.error().message);
}

bool FaultRunner::is_blocked_by_hung_disk(const FaultPlan& plan, std::span<const Target> targets) {
    if (limits_disk(plan.kind) || least_nodes_to_cut(plan.kind) > 0 || is_clock_fault(plan.kind) ||
        plan.kind == FaultKind::kCommand)
        return false;
    for (const auto& [earlier, active] : lasting_) {
        if (earlier->kind != FaultKind::kHungDisk) continue;
        for (const ActiveFault& hung : active) {
            if (plan.kind != FaultKind::kWipedFirst &&
                std::ranges::count(targets, hung.target.name, &Target::name) == 0)
                continue;
            parts_.history.note(fmt::format(
                "{} was not injected, because {} can neither stop nor exit while its disk hangs",
                fault_name(plan.kind), hung.target.name));
            return true;
        }
    }
    return false;
}

void FaultRunner::check_effect(const FaultPlan& plan, std::vector<ActiveFault>& active) {
    std::vector<std::string> reasons;
    for (ActiveFault& each : active) {
        const Status effect = each.fault->check_effect();
        if (effect) continue;
        reasons.push_back(fmt::format("fault {} ({} of {}) had no effect: {}", each.id,
                                      fault_name(plan.kind), each.target.name,
                                      effect.error().message));
    }
    if (reasons.size() == active.size()) parts_.history.note(reasons.front());
}

void FaultRunner::inject(const FaultPlan& plan, std::span<const Target> targets) {
    if (is_blocked_by_hung_disk(plan, targets)) return;
    if (plan.await_may_stop && !await_may_stop(targets)) return;
    std::vector<ActiveFault> active;
    for (const Target& target : targets) {
        const std::uint32_t id = next_id_++;
        active.push_back({.id = id, .target = target, .fault = make(plan, target, id)});
    }
    const std::uint64_t acknowledged = parts_.acknowledged();
    if (limits_disk(plan.kind)) check_disk_is_used(acknowledged);
    start_together(plan, active);
    if (needs_fault_disk(plan.kind)) check_disk_is_used(acknowledged);
    parts_.clock.wait_until(parts_.clock.monotonic_ns() + plan.duration_ns);
    if (plan.lasts) {
        lasting_.emplace_back(&plan, std::move(active));
    } else {
        heal(plan, active);
    }
}

void FaultRunner::heal(const FaultPlan& plan, std::vector<ActiveFault>& active) {
    // Healing a slow disk restarts a node that has exited, which would hide its crash.
    if (plan.kind == FaultKind::kSlowDisk && !is_obstructed()) parts_.health.check_exits();
    check_effect(plan, active);
    for (ActiveFault& each : active) {
        if (plan.kind == FaultKind::kHungDisk && parts_.health.has_exited(*each.target.node))
            parts_.health.check_shutdown(*each.target.node);
        record(plan, each, "healing", std::string());
        each.healing_ns = parts_.clock.monotonic_ns();
        const auto undone = each.fault->heal();
        record(plan, each, "undone", undone);
        each.is_undone = undone.has_value();
        if (undone) continue;
        parts_.history.note(fmt::format("fault {} ({} of {}) could not be undone: {}", each.id,
                                        fault_name(plan.kind), each.target.name,
                                        undone.error().message));
    }
    for (ActiveFault& each : active) {
        const auto healed = each.fault->await_healed();
        healed_ns_ = parts_.clock.monotonic_ns();
        if (!healed && each.is_undone && each.target.node && !is_obstructed()) {
            parts_.health.restart_failed(*each.target.node, healed.error());
        }
        // The judgement quotes the last step of a fault, so that step repeats why it had no effect.
        const bool repeats_error = healed && !each.injection_error.empty();
        record(plan, each, "healed", repeats_error ? each.injection_error : healed);
        if (!healed || parts_.sampler == nullptr || !each.target.node) continue;
        if (is_permanent(plan.kind)) continue;
        parts_.sampler->node_healed(*each.target.node, each.healing_ns,
                                    !replaces_broker(fault_name(plan.kind)));
    }
    parts_.clock.wait_until(parts_.clock.monotonic_ns() + plan.settle_ns);
}

void FaultRunner::record(const FaultPlan& plan, const ActiveFault& fault, std::string_view state,
                         const Result<std::string>& seen) {
    if (!seen && state != "witnessed") parts_.health.mark_down(fault.target.name);
    if (seen && state == "healed") parts_.health.mark_up(fault.target.name);
    // A storm restarts the node while it is injected, and fails if it finds no process to kill.
    if (!seen && state == "witnessed" && plan.kind == FaultKind::kRestartStorm &&
        seen.error().code == Errc::kNotFound && !is_obstructed()) {
        parts_.health.restart_failed(*fault.target.node, seen.error());
    }
    parts_.history.fault({.id = fault.id,
                          .kind = fault_name(plan.kind),
                          .node = fault.target.name,
                          .state = seen ? state : "failed",
                          .what = seen ? *seen : seen.error().message},
                         parts_.clock.monotonic_ns());
}

std::uint64_t FaultRunner::start_timeout_ms() const {
    return restart_timeout_ms(parts_.request.scenario, parts_.request.system);
}

}  // namespace walrus::harness
