// CoordinatorRuntime: everything that one broker does for the coordinator logs (README.md).
//
// A log is named by its number, from 1 to cluster::kCoordinatorLogs.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/coordinator/coordinator_log.h"

namespace walrus::broker {

// How the runtime calls the coordinators.  It calls none of these once the broker is closed.
struct CoordinatorHooks {
    // Returns true if the entry will never be needed again.
    std::function<bool(std::string_view key, std::string_view value)> is_obsolete;
    // This broker has begun or ceased to lead the log.
    std::function<void(std::uint32_t log)> leadership_changed;
    // See CoordinatorState::Observer.  It is also called while the log is loaded.
    std::function<void(std::uint32_t log, std::string_view key, int growth)> entry_changed;
    std::function<void(std::uint32_t log)> loaded;
    // The log's state is being discarded.  The pending operations fail afterwards.
    std::function<void(std::uint32_t log)> unloaded;
};

// Used on the main loop.  `core` must outlive it.
class CoordinatorRuntime {
public:
    CoordinatorRuntime(MainCore& core, CoordinatorHooks hooks)
        : core_(core), hooks_(std::move(hooks)) {}

    // --- on any broker ---

    // These return null if the log does not exist yet.
    const cluster::Topic* partition(std::uint32_t log) const;
    const cluster::Topic* log_of(std::string_view group) const;
    // Returns the group's log if it has a leader, and is meant to survive as many
    // failures as a partition with `replication_factor`.  Otherwise it returns null, and starts to
    // create the log or to add replicas if that is the cause.
    const cluster::Topic* writable_log(std::string_view group, std::uint32_t replication_factor);
    // Returns the log's leader, or kNobody.  Starts to create the log if it does not exist.
    cluster::NodeId find_leader(std::uint32_t log);
    // Returns true if the log has had no leader for longer than a failover takes.
    bool is_offline(std::uint32_t log) const;

    // --- on the leader of a log ---

    bool leads(std::uint32_t log) const { return led_.at(log).log != nullptr; }
    // Returns the log's committed state, or null unless this broker leads and has loaded the log.
    const CoordinatorState* state(std::uint32_t log) const;
    // Calls CoordinatorLog::end_offset().  This broker must have loaded the log.
    Offset end_offset(std::uint32_t log) const { return led_.at(log).log->end_offset(); }
    // Calls CoordinatorLog::submit().  kNotLeader: this broker does not lead the log.
    void submit(std::uint32_t log, CoordinatorOperation operation, StatusCallback done);
    // Returns the number of a log, or 0 if the partition is no log.
    std::uint32_t number_of(cluster::TopicId partition) const;
    std::size_t led_logs() const;
    // Returns the number of operations that this broker has submitted since it started.
    std::uint64_t operations() const { return operations_; }
    // Returns the estimated memory of the states of the logs that this broker leads.
    std::uint64_t state_bytes() const;
    // Examines all entries soon, instead of at the usual slow rate.
    void delete_obsolete_soon();

    // Starts or stops leading a log.  It must be called whenever the log's metadata changes.
    void log_changed(const cluster::Topic& log);
    // Fails all pending operations.
    void close();

private:
    struct Led {
        std::shared_ptr<CoordinatorLog> log = {};  // It is null unless this broker leads the log.
        std::uint32_t leader_epoch = 0;
        std::string next_key = {};       // The search for obsolete entries continues here.
        std::size_t hurried_checks = 0;  // That search examines this many more entries quickly.
    };

    // Runs the periodic tasks, from the first log's creation on.
    void tick();
    // Continues the searches that delete_obsolete_soon() has begun.
    void hurry();
    // Examines the next `count` entries of a log, and deletes the obsolete ones.
    void delete_obsolete(Led& led, std::size_t count);
    // Creates log `number`, or adapts its replication to `target_factor` and to the brokers.
    void configure(std::uint32_t number, std::uint32_t target_factor);

    MainCore& core_;
    const CoordinatorHooks hooks_;
    std::array<Led, cluster::kCoordinatorLogs + 1> led_;  // By number.
    std::set<std::uint32_t> configuring_;                 // The logs with a recent proposal.
    // By number, the ticks that have found the log without a leader since it last had one.
    std::array<std::uint64_t, cluster::kCoordinatorLogs + 1> leaderless_ticks_ = {};
    std::uint64_t operations_ = 0;
    bool is_ticking_ = false;
    bool is_hurrying_ = false;
    CancelScope scope_;
};

}  // namespace walrus::broker
