// CoordinatorLog: loads and writes one coordinator log while this broker leads it.
//
// Operations run in rounds.  A round applies the waiting operations to the state and appends their
// changes as one batch.  Without changes, it has the ack quorum confirm the leadership instead.
// The operations succeed only if no other leader has appended since the state was loaded.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/coordinator/coordinator_state.h"
#include "walrus/broker/core.h"
#include "walrus/net/seldom.h"

namespace walrus::broker {

// It reads and changes the state.  It must have no other effect before its callback has reported
// success, because the state may be outdated or not durable.
using CoordinatorOperation = std::function<void(CoordinatorState&)>;

// Used on the main loop.  `core` must outlive it.
class CoordinatorLog : public std::enable_shared_from_this<CoordinatorLog> {
public:
    // See CoordinatorHooks.
    struct Listener {
        CoordinatorState::Observer entry_changed;
        std::function<void()> loaded;
        std::function<void()> unloaded;
    };

    CoordinatorLog(MainCore& core, cluster::TopicId id, Listener listener)
        : core_(core), id_(id), listener_(std::move(listener)) {}

    // Starts loading, and repeats that until it succeeds.  Operations wait meanwhile.
    void load();
    // Runs the operation after the earlier ones.  When `done` reports success, its changes and all
    // that it has read are durable and current.  kBusy: too many operations wait, and this one did
    // not run.  After any other error, its changes may still be stored, and all operations that
    // were waiting then fail too.
    void submit(CoordinatorOperation operation, StatusCallback done);
    // Fails all operations with kTimeout if the oldest has waited for too long, as it does while
    // the log lacks its ack quorum.  It must be called regularly.
    void check_timeout();
    // Fails all operations.  The log must not be used afterwards.
    void close(const Error& error);

    // Returns null while the log is loading.  The state is outdated if this broker was deposed.
    const CoordinatorState* state() const { return is_loaded_ ? &state_ : nullptr; }
    // Returns the offset of the next record.  During an operation, that is the one of its batch.
    Offset end_offset() const { return end_; }
    // Proposes to delete the segments that the last snapshot has replaced.
    void drop_replaced_segments();

private:
    struct Waiting {
        CoordinatorOperation operation;
        StatusCallback done;
        std::uint64_t arrived_ms = 0;
    };

    // Reports the high watermark, or nothing if the ack quorum does not confirm the leadership.
    void confirm(std::function<void(std::optional<Offset>)> done);
    // Reads the last batch, which says where the replay has to begin.
    void find_snapshot();
    // Replays one slice of the log, and continues with the next.
    void replay_from(Offset from);
    void retry_loading(const Error& error);

    // Schedules a round, unless one is scheduled or running, or there is nothing to do.
    void schedule_round();
    void run_round();
    // These two try again until `deadline_ms` while a segment rolls over.
    // Appends the round's records from `index` on.
    void append(std::size_t index, std::uint64_t deadline_ms);
    // Ends a round that has changed nothing.
    void confirm_round(std::uint64_t deadline_ms);
    // Responds to the round's operations.  After an error, it loads the state again.
    void end_round(const Status& status);
    void unload();
    // Fails the round's operations and those that wait, which were decided on the discarded state.
    void fail_operations(const Error& error);

    MainCore& core_;
    const cluster::TopicId id_;
    const Listener listener_;
    CoordinatorState state_;
    bool is_loaded_ = false;
    Offset end_;  // The offset of the next record.
    std::deque<Waiting> waiting_;
    std::vector<StatusCallback> round_;
    std::vector<Payload> records_;  // Those of the round.
    bool has_round_ = false;
    std::uint64_t write_deadline_ms_ = UINT64_MAX;  // That of the record in flight.
    bool is_dropping_ = false;
    net::Seldom log_limiter_;
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
