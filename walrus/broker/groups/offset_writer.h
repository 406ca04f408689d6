// OffsetWriter: commits and deletes the offsets of consumer groups.
//
// One ChangeOffsets command is in flight at a time.  The changes that arrive meanwhile share the
// next command.  The changes of one group keep their order, and groups take turns.  Each command
// also has space for the smallest waiting changes, so a small commit does not wait behind large
// ones.
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/types.h"
#include "walrus/net/seldom.h"

namespace walrus::broker {

// Used on the event loop.  `core` must outlive it.
//
// A change that fits into one command is atomic.  A larger change is split, and an error then means
// that at least one part has failed.  kBusy: an offset was changed concurrently.  kFenced: the
// coordinator has changed.  kTimeout: the outcome is unknown.  kResourceExhausted: the metadata is
// at its limit.
class OffsetWriter {
public:
    explicit OffsetWriter(MainCore& core) : core_(core) {}

    // Queues the changes.  They are durable when `done` reports success.  Changes without a guard
    // get their `observed_index` when they are proposed.
    void submit(cluster::GroupOffsetChanges changes, StatusCallback done);
    // Calls `done` after the group's changes that were submitted earlier have ended.
    void drain(const std::string& group, StatusCallback done);
    // Fails the changes that have not been proposed yet.
    void fail_queued(const Error& error);

private:
    // The result of one submit(), which is reported when its last part has ended.
    struct Completion {
        StatusCallback done;
        std::size_t parts_left = 0;
        Status status = {};
    };
    struct Part {
        cluster::GroupOffsetChanges changes;
        std::size_t size_bytes = 0;
        std::shared_ptr<Completion> completion;
    };
    using Completions = std::vector<std::shared_ptr<Completion>>;
    using Queues = std::map<std::string, std::list<Part>>;  // By group.  No list is empty.

    void enqueue(Part part);
    // Gives the group's first part the last turn.
    void schedule(Queues::iterator queue);
    // Removes and returns the part that has this turn.
    Part dequeue(std::uint64_t turn);
    // Fails with kResourceExhausted if the changes would exceed the metadata limit.
    Status check_memory(const cluster::GroupOffsetChanges& changes);
    // Proposes the next command, unless one is in flight.
    void flush();
    void on_result(const Completions& completions, const Result<cluster::CommandResult>& result);
    static void end_part(Completion& completion, Status status);

    MainCore& core_;
    Queues queued_;
    // These two have an entry for the first part of each group.
    std::map<std::uint64_t, Queues::iterator> by_turn_;
    std::set<std::pair<std::size_t, std::uint64_t>> by_size_;  // The part's size and its turn.
    std::uint64_t last_turn_ = 0;
    bool is_in_flight_ = false;
    std::uint64_t limit_bytes_ = 0;  // The metadata limit when the latest command was built.
    net::Seldom log_limiter_;
};

}  // namespace walrus::broker
