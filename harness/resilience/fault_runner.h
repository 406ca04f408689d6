// Injects and heals the faults of a scenario on its schedule, and records each step in the history.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "harness/resilience/clients/load_burst.h"
#include "harness/resilience/fault/fault.h"
#include "harness/resilience/history/history_writer.h"
#include "harness/resilience/node_health.h"
#include "harness/resilience/prove.h"
#include "harness/resilience/resource_sampler.h"
#include "harness/resilience/steps/step_scheduler.h"

namespace walrus::harness {

// Used by the thread that opened the system.  Everything in `Parts` must outlive it.
//
// Steps run on threads of their own, but only the one that holds `mutex_` works.  It releases the
// mutex while it waits, so every private method requires the mutex, and may release it meanwhile.
class FaultRunner {
public:
    struct Parts {
        System& system;
        const ProveRequest& request;
        PacedClock& clock;
        HistoryWriter& history;
        NodeHealth& health;
        LoadPace& pace;
        ResourceSampler* sampler;                     // Null if the run is not sampled.
        std::function<std::uint64_t()> acknowledged;  // Returns the number of records so far.
        std::function<std::optional<RecordBytes>()> some_record;  // Returns an acknowledged one.
    };

    explicit FaultRunner(Parts parts);

    // Runs the fault phase that began at `begin_ns`, and returns when every fault is healed.
    void run(std::uint64_t begin_ns);
    // Returns the time at which the last fault was healed, or 0 if there was none.
    std::uint64_t healed_ns() const { return healed_ns_; }
    std::uint32_t count() const { return next_id_; }

private:
    struct Target {
        std::string name;
        std::optional<std::uint32_t> node = {};  // Absent unless the harness started the node.
    };
    struct ActiveFault {
        std::uint32_t id;
        Target target;
        std::unique_ptr<Fault> fault;
        std::uint64_t healing_ns = 0;
        std::string injection_error = {};
        bool is_undone = false;
    };
    // The faults that a step injects together, from their start until they are healed.
    struct Injection {
        enum class Stage { kActive, kLasting, kRecovering };

        const FaultPlan& plan;
        std::vector<ActiveFault> faults = {};
        Stage stage = Stage::kActive;
        std::uint64_t step_begin_ns = 0;  // Since when its step has been in progress.
    };
    // One repetition of a step.  With in_turn, it has an injection for each target.
    struct Repetition {
        const FaultPlan& plan;
        const StepTurn& turn;
        FaultTiming timing = {};     // For its next injection.
        std::uint64_t begin_ns = 0;  // 0 until the repetition is in progress.
    };

    // Returns true if no further fault may be injected, because a restart could hide a failure.
    bool must_stop();
    // Records a crash for each node that has exited, unless a fault other than those of `except`
    // can be the cause.
    void check_exits(const Injection* except = nullptr);
    // Returns true if a lasting fault is active that can stop a node or keep it from starting.
    bool is_obstructed() const;
    // Returns true if no injection is in progress except the caller's, and those that last.
    bool has_one_injection() const;
    void wait_for(std::uint64_t duration_ns);
    void wait_for_acks(std::uint64_t count);
    // Returns the nodes that the plan names, or those that have its role now.
    Result<std::vector<Target>> find_targets(const FaultPlan& plan);
    // Carries out one repetition of a step.
    void run_step(const FaultPlan& plan, const StepTurn& turn);
    // Returns true once the nodes may be stopped.  After a timeout, it records a stall and always
    // returns false, because an operator would not continue either.
    bool await_may_stop(std::span<const Target> targets);
    std::unique_ptr<Fault> make(Repetition& step, Injection& injection, const Target& target,
                                std::uint32_t id);
    // Starts the faults.  Those that start with a signal hit all their nodes simultaneously.
    void start_together(Repetition& step, Injection& injection);
    // Injects one fault, and records when it hit.  `signalled_ns` is 0 unless a signal started it.
    void start(Repetition& step, Injection& injection, ActiveFault& fault,
               std::uint64_t signalled_ns);
    // Notes that the step is in progress, which starts the steps that happen during it.
    void mark_in_progress(Repetition& step, Injection& injection);
    // Records that the injection's step was in progress until `end_ns`, if the step ends at `end`.
    void record_progress(const Injection& injection, StepEnd end, std::uint64_t end_ns);
    // Invalidates the run if the first `acknowledged` records were not written to the faulty disk.
    void check_disk_is_used(std::uint64_t acknowledged);
    // Returns true, and invalidates the run, if the fault cannot be combined with an active one.
    bool has_conflict(const FaultPlan& plan, std::span<const Target> targets);
    // Invalidates the run if none of the targets ran into the fault.  One is enough, because a node
    // that is held up leaves the other targets idle.  It also records each fault's doubt.
    void check_effect(Injection& injection);
    // Injects the fault into all targets, and heals them together unless the fault lasts.
    void inject(Repetition& step, std::span<const Target> targets);
    // Heals the faults, and removes them from `injections_`.
    void heal(Injection& injection);
    // Waits until the fault's node is back.  If another step can be the cause of a failure, it
    // waits for that step's faults to be undone, and tries again.
    Result<std::string> await_healed(Fault& fault);
    void record(const FaultPlan& plan, const ActiveFault& fault, std::string_view state,
                const Result<std::string>& seen);
    // Returns true if the step must wait until the system reports that its target may be stopped.
    bool needs_may_stop(const FaultPlan& plan) const;
    const SystemSpec& system_spec() const;
    std::uint32_t node_count() const;
    std::uint64_t start_timeout_ms() const;

    const Parts parts_;
    std::mutex mutex_;
    SeededRandom random_;
    PowerCutRecorder power_cuts_;
    std::optional<LinkShaper> shaper_;
    std::multiset<Link> broken_links_;
    // Whether each node was destroyed or decommissioned.  Faults read this without the mutex.
    std::vector<std::atomic<bool>> is_gone_;
    std::vector<Settings> node_settings_;  // The current system settings of each node.
    bool has_checked_disk_ = false;
    bool has_stalled_ = false;
    std::uint32_t next_id_ = 0;
    std::list<Injection> injections_;  // In the order in which they began.
    std::uint64_t begun_count_ = 0;    // The number of injections that have begun.
    std::uint64_t undone_count_ = 0;   // The number of injections that have been undone.
    std::uint64_t healed_ns_ = 0;
};

}  // namespace walrus::harness
