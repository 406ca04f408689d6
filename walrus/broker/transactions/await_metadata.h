// Waits for a change that the coordinator has reported to reach this broker's metadata.
#pragma once

#include <functional>
#include <utility>

#include "walrus/broker/core.h"
#include "walrus/broker/outcomes.h"

namespace walrus::broker {

// Calls `done` when `has_arrived` returns true, or else after a read barrier.
//
// The coordinator's message and Raft's commit index travel on different connections, and usually
// arrive together.  So Raft first gets a few event-loop iterations to apply the change.  A read
// barrier costs six messages on three brokers.
inline void await_metadata(Core& core, std::function<bool()> has_arrived,
                           std::function<void(Status)> done, int iterations = 3) {
    if (core.is_closed) return done(broker_closed());
    if (has_arrived()) return done({});
    if (iterations == 0) return core.member->read_barrier(std::move(done));
    core.later([&core, has_arrived = std::move(has_arrived), done = std::move(done),
                iterations]() mutable {
        await_metadata(core, std::move(has_arrived), std::move(done), iterations - 1);
    });
}

}  // namespace walrus::broker
