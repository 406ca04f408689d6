// LeaderProbe: finds out whether this broker's metadata is current, and whether the leaders in it
// are alive.
//
// Requests that arrive during a round share the next one, so their number adds no peer traffic.
#pragma once

#include <functional>
#include <set>
#include <vector>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/core.h"

namespace walrus::broker {

// Used on the main loop.  `core` must outlive it.
class LeaderProbe {
public:
    explicit LeaderProbe(Core& core) : core_(core) {}

    // Implements Broker::confirm_leaders().
    void confirm(std::set<BrokerId> leaders, std::function<void(bool)> done);
    // Fails the waiting requests.  The broker must be closed already.
    void close() { end_round(); }

private:
    struct Request {
        std::set<BrokerId> leaders;
        std::function<void(bool)> done;
    };

    void begin_round();
    void on_response(BrokerId broker, bool is_confirmed);
    void end_round();

    Core& core_;
    std::vector<Request> running_;
    std::vector<Request> queued_;
    std::set<BrokerId> confirmed_;  // This broker's own id stands for the Raft read barrier.
    std::size_t pending_ = 0;
    net::TimerId timer_ = 0;
    CancelScope scope_;
};

}  // namespace walrus::broker
