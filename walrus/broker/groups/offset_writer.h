// OffsetWriter: commits and deletes the offsets of consumer groups, from cluster version 3.
//
// One ChangeOffsets command is in flight at a time.  The changes that arrive meanwhile share the
// next command, in the order of their arrival.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

// Used on the event loop.  `core` must outlive it.
//
// A change that fits into one command is atomic.  A larger change is split, and an error then means
// that at least one part has failed.  kBusy: an offset was changed concurrently.  kFenced: the
// coordinator has changed.  kTimeout: the outcome is unknown.
class OffsetWriter {
public:
    explicit OffsetWriter(MainCore& core) : core_(core) {}

    // Queues the changes.  They are durable when `done` reports success.  Changes without a guard
    // get their `observed_index` when they are proposed.
    void submit(cluster::GroupOffsetChanges changes, StatusCallback done);
    // Calls `done` after the changes that were submitted earlier have ended.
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

    // Proposes the next command, unless one is in flight.
    void flush();
    void on_result(const Completions& completions, const Result<cluster::CommandResult>& result);
    static void end_part(Completion& completion, Status status);

    MainCore& core_;
    std::deque<Part> queued_;
    bool is_in_flight_ = false;
};

}  // namespace walrus::broker
