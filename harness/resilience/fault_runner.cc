#include "harness/resilience/fault_runner.h"

#include <fmt/format.h>

#include <filesystem>

#include "harness/resilience/fault/command_fault.h"
#include "harness/resilience/history/curves.h"
#include "harness/resilience/timeouts.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kAckPollNs = 5'000'000;
constexpr std::uint64_t kAckTimeoutNs = 30'000'000'000;

}  // namespace

void FaultRunner::run(std::uint64_t begin_ns) {
    const ResilienceScenario& scenario = parts_.request.scenario;
    for (const DueFault& due : due_faults(scenario)) {
        parts_.clock.wait_until(begin_ns + due.at_ns);
        wait_for_acks(due.plan->after_acks);
        if (!parts_.system.check_client()) has_stalled_ = true;
        if (!has_stalled_) run_plan(*due.plan);
        if (has_stalled_) break;
    }
    for (auto& [plan, active] : lasting_) heal(*plan, active);
    if (!has_stalled_) parts_.clock.wait_until(begin_ns + scenario.phases.fault_ns);
}

void FaultRunner::wait_for_acks(std::uint64_t count) {
    PacedClock& clock = parts_.clock;
    const std::uint64_t target = parts_.acknowledged() + count;
    const std::uint64_t deadline_ns = clock.monotonic_ns() + kAckTimeoutNs;
    while (parts_.acknowledged() < target && parts_.system.check_client()) {
        if (clock.monotonic_ns() >= deadline_ns) {
            parts_.history.note(
                fmt::format("after_acks = {}: timed out waiting for the acknowledgements", count));
            return;
        }
        clock.wait_until(clock.monotonic_ns() + kAckPollNs);
    }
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
    if (targets.empty()) return Error{Errc::kNotFound, "no node has this role"};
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
    for (const Target& target : *targets) inject(plan, std::span(&target, 1));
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
    if (plan.kind != FaultKind::kCommand) {
        return make_fault(plan,
                          {.nodes = *parts_.system.nodes(),
                           .random = random_,
                           .network = request.network,
                           .disk = request.disk,
                           .record = parts_.some_record(),
                           .start_timeout_ms = start_timeout_ms(),
                           .clocks = request.clocks},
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

void FaultRunner::inject(const FaultPlan& plan, std::span<const Target> targets) {
    if (plan.await_may_stop && !await_may_stop(targets)) return;
    std::vector<ActiveFault> active;
    for (const Target& target : targets) {
        const std::uint32_t id = next_id_++;
        active.push_back({.id = id, .target = target, .fault = make(plan, target, id)});
        record(plan, active.back(), "begun", std::string());
        const auto injected = active.back().fault->inject();
        if (!injected) active.back().injection_error = injected.error().message;
        record(plan, active.back(), "witnessed", injected);
    }
    parts_.clock.wait_until(parts_.clock.monotonic_ns() + plan.duration_ns);
    if (plan.lasts) {
        lasting_.emplace_back(&plan, std::move(active));
    } else {
        heal(plan, active);
    }
}

void FaultRunner::heal(const FaultPlan& plan, std::vector<ActiveFault>& active) {
    for (ActiveFault& each : active) {
        record(plan, each, "healing", std::string());
        each.healing_ns = parts_.clock.monotonic_ns();
        record(plan, each, "undone", each.fault->heal());
    }
    for (ActiveFault& each : active) {
        const auto healed = each.fault->await_healed();
        // The judgement quotes the last step of a fault, so that step repeats why it had no effect.
        const bool repeats_error = healed && !each.injection_error.empty();
        record(plan, each, "healed", repeats_error ? each.injection_error : healed);
        if (!healed || parts_.sampler == nullptr || !each.target.node) continue;
        parts_.sampler->node_healed(*each.target.node, each.healing_ns,
                                    !replaces_broker(fault_name(plan.kind)));
    }
}

void FaultRunner::record(const FaultPlan& plan, const ActiveFault& fault, std::string_view state,
                         const Result<std::string>& seen) {
    if (!seen && state != "witnessed") unhealed_.insert(fault.target.name);
    if (seen && state == "healed") unhealed_.erase(fault.target.name);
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
