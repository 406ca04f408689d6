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
constexpr std::uint64_t kPollNs = 5'000'000;

// Returns how late a timed step may begin, unless the scenario has a timeout multiplier.
std::uint64_t max_late_ns(const FaultPlan& plan) {
    // The search for a role waits for each unreachable node, and for an election.
    const bool searches_role =
        plan.has_target && (plan.except || (plan.nodes.empty() && plan.target != Role::kAll));
    return searches_role ? 10'000'000'000 : 3'000'000'000;
}

// Returns true if the fault must stop the node or use its files, which a hung disk prevents.
bool needs_working_disk(FaultKind kind) {
    return !limits_disk(kind) && least_nodes_to_cut(kind) == 0 && !is_clock_fault(kind) &&
           kind != FaultKind::kCommand;
}

// Returns true if both faults set the same state of their target, so that one undoes the other.
bool replace_each_other(FaultKind one, FaultKind other) {
    if (is_clock_fault(one)) return is_clock_fault(other);
    if (is_object_store_fault(one)) return is_object_store_fault(other);
    return one == other && (one == FaultKind::kLoadBurst || one == FaultKind::kSlowDisk ||
                            one == FaultKind::kPause || one == FaultKind::kDiskFull ||
                            one == FaultKind::kDelayConnection);
}

}  // namespace

FaultRunner::FaultRunner(Parts parts)
    : parts_(std::move(parts)),
      random_(parts_.request.scenario.seed),
      power_cuts_({.run_id = parts_.request.run_id,
                   .bundle = std::filesystem::path(parts_.request.logs).parent_path(),
                   .system = as_file_name(parts_.request.system),
                   .state_limit_bytes = parts_.request.scenario.disk_state_limit_bytes,
                   .on_cut = [this](const PowerCutRecord& cut) { parts_.history.power_cut(cut); }}),
      is_gone_(node_count()) {
    if (parts_.request.network != nullptr) shaper_.emplace(*parts_.request.network);
    if (!parts_.request.scenario.faults.empty())
        node_settings_.assign(node_count(), system_spec().settings);
}

void FaultRunner::run(std::uint64_t begin_ns) {
    const ResilienceScenario& scenario = parts_.request.scenario;
    const std::lock_guard lock(mutex_);
    if (!scenario.faults.empty()) {
        StepScheduler({.scenario = scenario,
                       .nodes = node_count(),
                       .clock = parts_.clock,
                       .threads = *parts_.request.step_threads,
                       .mutex = mutex_,
                       .run_step =
                           [this](const FaultPlan& plan, const StepTurn& turn) {
                               run_step(plan, turn);
                               return !must_stop();
                           }})
            .run(begin_ns);
    }
    while (!injections_.empty()) heal(injections_.front());
    if (!must_stop()) parts_.clock.wait_until(begin_ns + scenario.phases.fault_ns);
}

bool FaultRunner::must_stop() {
    check_exits();
    return has_stalled_ || parts_.health.has_failure() || !parts_.system.check_client();
}

void FaultRunner::check_exits(const Injection* except) {
    if (is_obstructed()) return;
    std::set<std::uint32_t> exempt;
    for (const Injection& injection : injections_) {
        if (&injection == except || injection.stage == Injection::Stage::kLasting) continue;
        const FaultKind kind = injection.plan.kind;
        if (kind == FaultKind::kWipedFirst || kind == FaultKind::kCommand) return;
        for (const ActiveFault& each : injection.faults) {
            if (each.target.node) exempt.insert(*each.target.node);
        }
    }
    parts_.health.check_exits(exempt);
}

bool FaultRunner::is_obstructed() const {
    return std::ranges::any_of(injections_, [](const Injection& injection) {
        const FaultKind kind = injection.plan.kind;
        return injection.stage == Injection::Stage::kLasting && kind != FaultKind::kSlowDisk &&
               kind != FaultKind::kSlow && kind != FaultKind::kThrottleDisk &&
               kind != FaultKind::kThrottleLink && kind != FaultKind::kSlowDns &&
               kind != FaultKind::kLoadBurst && !is_object_store_fault(kind);
    });
}

bool FaultRunner::has_one_injection() const {
    return std::ranges::count_if(injections_, [](const Injection& injection) {
               return injection.stage != Injection::Stage::kLasting;
           }) == 1;
}

void FaultRunner::wait_for(std::uint64_t duration_ns) {
    if (duration_ns == 0) return;
    const std::uint64_t deadline_ns = parts_.clock.monotonic_ns() + duration_ns;
    unlocked(&mutex_, [&] { parts_.clock.wait_until(deadline_ns); });
}

void FaultRunner::wait_for_acks(std::uint64_t count) {
    const std::uint64_t target = parts_.acknowledged() + count;
    const auto is_over = [&] { return parts_.acknowledged() >= target || must_stop(); };
    if (count == 0 ||
        poll_unlocked(&mutex_, write_timeout_ns(parts_.request.scenario.check), kPollNs, is_over))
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

void FaultRunner::run_step(const FaultPlan& plan, const StepTurn& turn) {
    wait_for_acks(plan.after_acks);
    if (must_stop()) return;
    const auto targets = find_targets(plan);
    if (!targets) {
        parts_.history.note(fmt::format("{} of {}: {}", fault_name(plan.kind),
                                        role_name(plan.target), targets.error().message));
        return;
    }
    const std::uint64_t now_ns = parts_.clock.monotonic_ns();
    Repetition step{
        .plan = plan,
        .turn = turn,
        .timing = {
            .postponed_ns = turn.postponed_ns,
            .late_ns = plan.is_timed() ? now_ns - std::min(now_ns, turn.due_ns) : 0,
            .max_late_ns = max_late_ns(plan) * parts_.request.scenario.check.timeout_multiplier,
            .during = plan.during}};
    if (!plan.in_turn) return inject(step, *targets);
    for (const Target& target : *targets) {
        if (target.node && is_gone_[*target.node]) continue;  // Another step has removed it.
        if (!must_stop()) inject(step, std::span(&target, 1));
        step.timing = {.during = plan.during};  // The other targets have no time of their own.
    }
}

bool FaultRunner::await_may_stop(std::span<const Target> targets) {
    for (const Target& target : targets) {
        if (has_stalled_ || !target.node) break;
        BrokerAdmin& admin = *parts_.system.nodes()->broker_admin();
        const Status allowed = unlocked(
            &mutex_, [&] { return admin.await_may_stop(*target.node, start_timeout_ms()); });
        if (allowed) continue;
        if (is_gone_[*target.node]) return false;  // Another step has removed the node meanwhile.
        parts_.history.stall(
            fmt::format("{} was not safe to stop within {} s, so no further fault was injected: {}",
                        target.name, start_timeout_ms() / 1000, allowed.error().message));
        has_stalled_ = true;
    }
    return !has_stalled_;
}

std::unique_ptr<Fault> FaultRunner::make(Repetition& step, Injection& injection,
                                         const Target& target, std::uint32_t id) {
    const FaultPlan& plan = step.plan;
    const ProveRequest& request = parts_.request;
    if (plan.kind == FaultKind::kLoadBurst) {
        return make_load_burst(plan.load_factor, parts_.pace, parts_.clock, parts_.history);
    }
    if (plan.kind != FaultKind::kCommand) {
        const bool has_dependents =
            !plan.name.empty() &&
            std::ranges::count(request.scenario.faults, plan.name, &FaultPlan::during) > 0;
        std::function<void()> on_leaving;
        if (has_dependents)
            on_leaving = [this, &step, &injection] { mark_in_progress(step, injection); };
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
             .is_destroyed = [this](std::uint32_t node) { return is_gone_[node].load(); },
             .power_cuts = &power_cuts_,
             .fault_id = id,
             .object_store = request.object_store,
             .mutex = &mutex_,
             .broken_links = &broken_links_,
             .node_settings = &node_settings_[*target.node],
             .on_leaving = std::move(on_leaving),
             .is_watched = has_dependents && plan.end != StepEnd::kHealing},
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
    const bool was_alone = has_one_injection();
    return make_command_fault(
        plan, {.placeholders = std::move(placeholders),
               .working_directory = std::filesystem::path(request.scenario.path).parent_path(),
               .state_directory = request.directory,
               .id = id,
               .mutex = &mutex_,
               .nodes = parts_.system.nodes(),
               .is_alone = [this, was_alone, begun = begun_count_] {
                   return was_alone && begun_count_ == begun;
               }});
}

void FaultRunner::start_together(Repetition& step, Injection& injection) {
    const FaultPlan& plan = step.plan;
    std::vector<ActiveFault>& active = injection.faults;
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
    std::uint64_t signalled_ns = 0;
    if (!signals.empty()) {
        for (const ActiveFault& each : active) record(plan, each, "begun", std::string());
        for (ProcessSignal* signal : signals) signal->send();
        for (ProcessSignal* signal : signals) signal->await_delivery();
        signalled_ns = parts_.clock.monotonic_ns();
        for (ActiveFault& each : active) each.fault->after_signals();
    }
    for (ActiveFault& each : active) start(step, injection, each, signalled_ns);
    mark_in_progress(step, injection);
}

void FaultRunner::start(Repetition& step, Injection& injection, ActiveFault& fault,
                        std::uint64_t signalled_ns) {
    const FaultPlan& plan = step.plan;
    if (signalled_ns == 0) record(plan, fault, "begun", std::string());
    // These steps act from their start on.  The others are in effect only once they are witnessed.
    const bool is_gradual = is_operation(plan.kind) || plan.kind == FaultKind::kTerm ||
                            plan.kind == FaultKind::kRestartStorm;
    FaultTiming timing = step.timing;
    timing.hit_ns = signalled_ns == 0 && is_gradual ? parts_.clock.monotonic_ns() : signalled_ns;
    // The removal of a broker reports its own start, when the cluster has accepted it.
    const bool is_removal =
        plan.kind == FaultKind::kDecommission || plan.kind == FaultKind::kRecycle;
    if (is_gradual && !is_removal) mark_in_progress(step, injection);
    const auto injected = fault.fault->inject();
    if (timing.hit_ns == 0) timing.hit_ns = parts_.clock.monotonic_ns();
    if (!injected) fault.injection_error = injected.error().message;
    record(plan, fault, "witnessed", injected);
    parts_.history.fault_timing(fault.id, timing);
    if (is_removal) mark_in_progress(step, injection);
    record_progress(injection, StepEnd::kInjected, fault.fault->last_unfinished_ns());
    if (!fault.target.node) return;
    const std::uint32_t node = *fault.target.node;
    const bool is_removed = injected && plan.kind == FaultKind::kDecommission;
    if (plan.kind == FaultKind::kDestroy || is_removed) is_gone_[node] = true;
    if (is_gone_[node] || (injected && plan.kind == FaultKind::kCorrupt))
        parts_.health.mark_damaged(node);
    const bool has_shut_down =
        plan.kind == FaultKind::kTerm || plan.kind == FaultKind::kRollingRestart || is_removed;
    if (injected && has_shut_down && parts_.health.has_exited(node))
        parts_.health.check_shutdown(node);
}

void FaultRunner::mark_in_progress(Repetition& step, Injection& injection) {
    if (step.begin_ns == 0) {
        step.begin_ns = parts_.clock.monotonic_ns();
        step.turn.on_progress();
    }
    injection.step_begin_ns = step.begin_ns;
}

void FaultRunner::record_progress(const Injection& injection, StepEnd end, std::uint64_t end_ns) {
    if (injection.plan.name.empty() || injection.plan.end != end) return;
    parts_.history.step(
        {.name = injection.plan.name,
         .span = {injection.step_begin_ns, std::max(injection.step_begin_ns, end_ns)}});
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

bool FaultRunner::has_conflict(const FaultPlan& plan, std::span<const Target> targets) {
    for (const Injection& earlier : injections_) {
        const FaultKind kind = earlier.plan.kind;
        for (const ActiveFault& other : earlier.faults) {
            const bool is_shared =
                std::ranges::count(targets, other.target.name, &Target::name) > 0;
            if (other.is_undone || !(is_shared || plan.kind == FaultKind::kWipedFirst)) continue;
            if (kind == FaultKind::kHungDisk && needs_working_disk(plan.kind)) {
                parts_.history.note(
                    fmt::format("{} was not injected, because {} can neither stop nor exit while "
                                "its disk hangs",
                                fault_name(plan.kind), other.target.name));
                return true;
            }
            if (!replace_each_other(kind, plan.kind)) continue;
            parts_.history.note(fmt::format(
                "{} of {} was not injected, because it would undo fault {} ({}), which is still "
                "active; choose another target or a later at",
                fault_name(plan.kind), other.target.name, other.id, fault_name(kind)));
            return true;
        }
    }
    return false;
}

void FaultRunner::check_effect(Injection& injection) {
    const FaultPlan& plan = injection.plan;
    std::vector<ActiveFault>& active = injection.faults;
    std::vector<std::string> reasons;
    for (ActiveFault& each : active) {
        if (const auto doubt = each.injection_error.empty() ? each.fault->doubt() : std::nullopt)
            record(plan, each, doubt->invalidates ? "unseen" : "unproved", doubt->what);
        const Status effect = each.fault->check_effect();
        if (effect) continue;
        reasons.push_back(fmt::format("fault {} ({} of {}) had no effect: {}", each.id,
                                      fault_name(plan.kind), each.target.name,
                                      effect.error().message));
    }
    if (reasons.size() == active.size()) parts_.history.note(reasons.front());
}

void FaultRunner::inject(Repetition& step, std::span<const Target> targets) {
    const FaultPlan& plan = step.plan;
    if (needs_may_stop(plan) && (!await_may_stop(targets) || must_stop())) return;
    if (has_conflict(plan, targets)) return;
    Injection& injection = injections_.emplace_back(Injection{.plan = plan});
    ++begun_count_;
    for (const Target& target : targets) {
        const std::uint32_t id = next_id_++;
        injection.faults.push_back(
            {.id = id, .target = target, .fault = make(step, injection, target, id)});
    }
    const std::uint64_t acknowledged = parts_.acknowledged();
    if (limits_disk(plan.kind)) check_disk_is_used(acknowledged);
    start_together(step, injection);
    if (needs_fault_disk(plan.kind)) check_disk_is_used(acknowledged);
    wait_for(plan.duration_ns);
    if (plan.lasts) {
        injection.stage = Injection::Stage::kLasting;
    } else {
        heal(injection);
    }
}

void FaultRunner::heal(Injection& injection) {
    const FaultPlan& plan = injection.plan;
    std::vector<ActiveFault>& active = injection.faults;
    injection.stage = Injection::Stage::kActive;
    record_progress(injection, StepEnd::kHealing, parts_.clock.monotonic_ns());
    // Healing a slow disk restarts a node that has exited, which would hide its crash.
    if (plan.kind == FaultKind::kSlowDisk) check_exits(&injection);
    check_effect(injection);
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
    injection.stage = Injection::Stage::kRecovering;
    ++undone_count_;
    std::uint64_t unfinished_ns = parts_.clock.monotonic_ns();
    for (ActiveFault& each : active) {
        const auto healed = await_healed(*each.fault);
        healed_ns_ = parts_.clock.monotonic_ns();
        unfinished_ns = std::max(unfinished_ns, each.fault->last_unfinished_ns());
        if (const Status sound = each.is_undone ? each.fault->check_healed() : Status(); !sound) {
            parts_.history.note(fmt::format("fault {} ({} of {}) proves nothing: {}", each.id,
                                            fault_name(plan.kind), each.target.name,
                                            sound.error().message));
            has_stalled_ = true;
        } else if (!healed && each.is_undone && each.target.node && !is_obstructed()) {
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
    record_progress(injection, StepEnd::kHealed, unfinished_ns);
    injections_.remove_if([&](const Injection& other) { return &other == &injection; });
    wait_for(plan.settle_ns);
}

Result<std::string> FaultRunner::await_healed(Fault& fault) {
    const auto is_calm = [this] {
        return std::ranges::count(injections_, Injection::Stage::kActive, &Injection::stage) == 0;
    };
    for (;;) {
        const std::uint64_t undone_before = undone_count_;
        auto healed = unlocked(&mutex_, [&] { return fault.await_healed(); });
        if (healed || (is_calm() && undone_count_ == undone_before)) return healed;
        while (!is_calm()) wait_for(kPollNs);
    }
}

void FaultRunner::record(const FaultPlan& plan, const ActiveFault& fault, std::string_view state,
                         const Result<std::string>& seen) {
    if (!seen && state != "witnessed") parts_.health.mark_down(fault.target.name);
    if (seen && state == "healed") parts_.health.mark_up(fault.target.name);
    // A storm restarts the node while it is injected, and fails if it finds no process to kill.
    if (!seen && state == "witnessed" && plan.kind == FaultKind::kRestartStorm &&
        seen.error().code == Errc::kNotFound && !is_obstructed() && has_one_injection()) {
        parts_.health.restart_failed(*fault.target.node, seen.error());
    }
    parts_.history.fault({.id = fault.id,
                          .kind = fault_name(plan.kind),
                          .node = fault.target.name,
                          .state = seen ? state : "failed",
                          .what = seen ? *seen : seen.error().message},
                         parts_.clock.monotonic_ns());
}

bool FaultRunner::needs_may_stop(const FaultPlan& plan) const {
    // With fewer replicas, stopping a broker always makes a partition unavailable.
    constexpr std::uint32_t kMinReplicas = 3;
    return plan.await_may_stop ||
           (plan.prefers_may_stop && parts_.system.nodes()->broker_admin() != nullptr &&
            replicas_of(parts_.request.scenario, system_spec()) >= kMinReplicas &&
            std::ranges::count_if(is_gone_, [](const auto& is_gone) { return !is_gone; }) >=
                kMinReplicas);
}

const SystemSpec& FaultRunner::system_spec() const {
    return *std::ranges::find(parts_.request.scenario.systems, parts_.request.system,
                              &SystemSpec::name);
}

std::uint32_t FaultRunner::node_count() const {
    return parts_.system.nodes() == nullptr ? 0 : parts_.system.nodes()->count();
}

std::uint64_t FaultRunner::start_timeout_ms() const {
    return restart_timeout_ms(parts_.request.scenario, parts_.request.system);
}

}  // namespace walrus::harness
