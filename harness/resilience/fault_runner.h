// Injects and heals the faults of a scenario on its schedule, and records each step in the history.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "harness/resilience/clients/load_burst.h"
#include "harness/resilience/fault/fault.h"
#include "harness/resilience/history/history_writer.h"
#include "harness/resilience/node_health.h"
#include "harness/resilience/prove.h"
#include "harness/resilience/resource_sampler.h"

namespace walrus::harness {

// Used by the thread that opened the system.  Everything in `Parts` must outlive it.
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

    // Returns true if no further fault may be injected, because a restart could hide a failure.
    bool must_stop();
    // Returns true if a lasting fault is active that can stop a node or keep it from starting.
    bool is_obstructed() const;
    void wait_for_acks(std::uint64_t count);
    // Returns the nodes that the plan names, or those that have its role now.
    Result<std::vector<Target>> find_targets(const FaultPlan& plan);
    void run_plan(const FaultPlan& plan);
    // Returns true once the nodes may be stopped.  After a timeout, it records a stall and always
    // returns false, because an operator would not continue either.
    bool await_may_stop(std::span<const Target> targets);
    std::unique_ptr<Fault> make(const FaultPlan& plan, const Target& target, std::uint32_t id);
    // Starts the faults.  Those that start with a signal hit all their nodes simultaneously.
    void start_together(const FaultPlan& plan, std::vector<ActiveFault>& active);
    // Invalidates the run if the first `acknowledged` records were not written to the faulty disk.
    void check_disk_is_used(std::uint64_t acknowledged);
    // Returns true, and invalidates the run, if the fault would wait for a target's hung disk.
    bool is_blocked_by_hung_disk(const FaultPlan& plan, std::span<const Target> targets);
    // Invalidates the run if none of the targets ran into the fault.  One is enough, because a node
    // that is held up leaves the other targets idle.
    void check_effect(const FaultPlan& plan, std::vector<ActiveFault>& active);
    // Injects the fault into all targets, and heals them together unless the fault lasts.
    void inject(const FaultPlan& plan, std::span<const Target> targets);
    void heal(const FaultPlan& plan, std::vector<ActiveFault>& active);
    void record(const FaultPlan& plan, const ActiveFault& fault, std::string_view state,
                const Result<std::string>& seen);
    std::uint64_t start_timeout_ms() const;

    const Parts parts_;
    SeededRandom random_;
    PowerCutRecorder power_cuts_;
    std::optional<LinkShaper> shaper_;
    std::set<std::uint32_t> destroyed_;
    bool has_checked_disk_ = false;
    bool has_stalled_ = false;
    std::uint32_t next_id_ = 0;
    std::vector<std::pair<const FaultPlan*, std::vector<ActiveFault>>> lasting_;
    std::uint64_t healed_ns_ = 0;
};

}  // namespace walrus::harness
