// Decides when each step of a scenario begins.  A step is one [[fault]] table.
//
// The rules are in harness/docs/fault-injection.md, under "Order and overlap of steps".
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <vector>

#include "harness/metrics/paced_clock.h"
#include "harness/resilience/steps/step_threads.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {

// One repetition of a step that has no `during`.
struct ScheduledStep {
    const FaultPlan* plan = nullptr;
    std::uint64_t at_ns = 0;  // From the start of the fault phase.
    // When the repetition would end if injecting and healing took no time.  It is UINT64_MAX for an
    // operation, and for a step that waits for one.
    std::uint64_t planned_end_ns = 0;

    // Returns true if this repetition begins only after `earlier` has ended.
    bool waits_for(const ScheduledStep& earlier) const;
};

// Returns the repetitions in the order in which they are due, for a system of `nodes` nodes.
std::vector<ScheduledStep> schedule_steps(const ResilienceScenario& scenario, std::uint32_t nodes);

// Tells a step that its time has come.
struct StepTurn {
    std::uint64_t due_ns = 0;        // When the step should begin, on the monotonic clock.
    std::uint64_t postponed_ns = 0;  // How long after its `at` the step waited for earlier ones.
    // The step calls this once, when it is in progress, to start the steps that happen during it.
    std::function<void()> on_progress = {};
};

// Runs each step on a thread of its own.  The threads take turns by holding `mutex`.
class StepScheduler {
public:
    struct Parts {
        const ResilienceScenario& scenario;
        std::uint32_t nodes;
        PacedClock& clock;
        StepThreads& threads;
        std::mutex& mutex;
        // Carries out one repetition of a step, and returns false if no further one may begin.  It
        // is called with `mutex` held, and should release it while it waits.
        std::function<bool(const FaultPlan&, const StepTurn&)> run_step;
    };

    explicit StepScheduler(Parts parts);

    // Runs the steps of the fault phase that began at `begin_ns`, and returns when all have ended.
    // The caller must hold the mutex.
    void run(std::uint64_t begin_ns);

private:
    // Calls `work` on a new thread with the mutex held.  `running` counts it until it returns.
    void start_thread(std::size_t& running, std::function<void()> work);
    // Runs the repetitions of a step without `during`.
    void run_scheduled(const FaultPlan& plan, std::uint64_t begin_ns);
    // Runs the repetitions of a step whose `during` names a step in progress since `begin_ns`.
    void run_dependent(const FaultPlan& plan, std::uint64_t begin_ns);
    // Runs one repetition that was due at `due_ns`, and the steps that happen during it.
    void run_repetition(const FaultPlan& plan, std::uint64_t due_ns, std::uint64_t free_ns);
    // Waits until the time has come, or until no further step may begin.
    void wait_until(std::uint64_t deadline_ns);

    const Parts parts_;
    const std::vector<ScheduledStep> steps_;
    std::vector<std::uint64_t> ended_ns_;  // For each of `steps_`.  0 means that it has not ended.
    bool is_stopped_ = false;
    std::condition_variable_any changed_;
};

}  // namespace walrus::harness
