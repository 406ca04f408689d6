#include "harness/resilience/steps/step_scheduler.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace walrus::harness {
namespace {

constexpr std::uint64_t kNever = UINT64_MAX;

// Returns the time that the scenario plans for one repetition of the step.
std::uint64_t planned_length_ns(const FaultPlan& plan, std::uint32_t nodes) {
    const std::uint64_t turns = plan.in_turn ? max_targets(plan, nodes, std::max(nodes, 1U)) : 1;
    return turns * (plan.duration_ns + (plan.lasts ? 0 : plan.settle_ns));
}

}  // namespace

bool ScheduledStep::waits_for(const ScheduledStep& earlier) const {
    if (!plan->is_timed() || plan == earlier.plan) return true;
    // A slow recovery must not turn two consecutive faults into simultaneous ones.
    return earlier.planned_end_ns <= at_ns;
}

std::vector<ScheduledStep> schedule_steps(const ResilienceScenario& scenario, std::uint32_t nodes) {
    std::vector<ScheduledStep> steps;
    std::uint64_t last_end_ns = 0;
    for (const DueFault& due : due_faults(scenario)) {
        const FaultPlan& plan = *due.plan;
        if (!plan.during.empty()) continue;
        const std::uint64_t begin_ns =
            plan.is_timed() ? due.at_ns : std::max(due.at_ns, last_end_ns);
        const bool has_planned_end = begin_ns != kNever && !is_operation(plan.kind);
        steps.push_back({.plan = &plan,
                         .at_ns = due.at_ns,
                         .planned_end_ns =
                             has_planned_end ? begin_ns + planned_length_ns(plan, nodes) : kNever});
        last_end_ns = std::max(last_end_ns, steps.back().planned_end_ns);
    }
    return steps;
}

StepScheduler::StepScheduler(Parts parts)
    : parts_(std::move(parts)),
      steps_(schedule_steps(parts_.scenario, parts_.nodes)),
      ended_ns_(steps_.size()) {}

void StepScheduler::run(std::uint64_t begin_ns) {
    std::size_t running = 0;
    for (const FaultPlan& plan : parts_.scenario.faults) {
        if (plan.during.empty())
            start_thread(running, [this, &plan, begin_ns] { run_scheduled(plan, begin_ns); });
    }
    changed_.wait(parts_.mutex, [&] { return running == 0; });
}

void StepScheduler::start_thread(std::size_t& running, std::function<void()> work) {
    ++running;
    parts_.threads.start([this, &running, work = std::move(work)] {
        const std::lock_guard lock(parts_.mutex);
        work();
        --running;
        changed_.notify_all();
    });
}

void StepScheduler::run_scheduled(const FaultPlan& plan, std::uint64_t begin_ns) {
    for (std::size_t i = 0; i < steps_.size(); ++i) {
        if (steps_[i].plan != &plan) continue;
        std::uint64_t free_ns = 0;
        for (std::size_t earlier = 0; earlier < i; ++earlier) {
            if (!steps_[i].waits_for(steps_[earlier])) continue;
            changed_.wait(parts_.mutex, [&] { return ended_ns_[earlier] != 0; });
            free_ns = std::max(free_ns, ended_ns_[earlier]);
        }
        run_repetition(plan, begin_ns + steps_[i].at_ns, free_ns);
        ended_ns_[i] = parts_.clock.monotonic_ns();
        changed_.notify_all();
    }
}

void StepScheduler::run_dependent(const FaultPlan& plan, std::uint64_t begin_ns) {
    std::uint64_t free_ns = 0;
    for (std::uint32_t i = 0; i < plan.times; ++i) {
        run_repetition(plan, begin_ns + plan.at_ns + i * plan.every_ns, free_ns);
        free_ns = parts_.clock.monotonic_ns();
    }
}

void StepScheduler::run_repetition(const FaultPlan& plan, std::uint64_t due_ns,
                                   std::uint64_t free_ns) {
    wait_until(due_ns);
    if (is_stopped_) return;
    std::size_t running = 0;
    const auto start_dependents = [&] {
        const std::uint64_t now_ns = parts_.clock.monotonic_ns();
        for (const FaultPlan& other : parts_.scenario.faults) {
            if (!plan.name.empty() && other.during == plan.name)
                start_thread(running, [this, &other, now_ns] { run_dependent(other, now_ns); });
        }
    };
    const std::uint64_t turn_ns = std::max(due_ns, free_ns);
    if (!parts_.run_step(plan, {.due_ns = turn_ns,
                                .postponed_ns = plan.has_at ? turn_ns - due_ns : 0,
                                .on_progress = start_dependents})) {
        is_stopped_ = true;
        changed_.notify_all();
    }
    changed_.wait(parts_.mutex, [&] { return running == 0; });
}

void StepScheduler::wait_until(std::uint64_t deadline_ns) {
    for (std::uint64_t now_ns = parts_.clock.monotonic_ns(); now_ns < deadline_ns && !is_stopped_;
         now_ns = parts_.clock.monotonic_ns()) {
        changed_.wait_for(parts_.mutex, std::chrono::nanoseconds(deadline_ns - now_ns));
    }
}

}  // namespace walrus::harness
