// Calls: questions between the nodes of a cluster, each answered at most once.
//
//   frame   kind u8 (0 question, 1 answer, 2 nobody answers here) | id u64 | bytes
//
// A call that times out in a full link's queue is repeated by its caller, which fills the link
// further.  So a response that arrives too late extends the timeouts of that peer for a while.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/base/result.h"
#include "walrus/cluster/member/member.h"

namespace walrus::member {

// All on the loop.
class Calls {
public:
    // Ids go on from `first_id`, which is drawn at random: a late answer to an earlier run of this
    // node then finds nobody.  `transport` outlives it.
    Calls(cluster::NodeId self, std::uint64_t first_id, net::Transport& transport,
          std::uint8_t channel)
        : self_(self), next_id_(first_id), transport_(transport), channel_(channel) {}

    void set_handler(ClusterMember::CallHandler handler) { handler_ = std::move(handler); }
    void call(cluster::NodeId to, std::string request, std::uint64_t deadline_ms,
              CallCallback done);
    // kCorruption: no frame of this room.
    Status receive(net::PeerId from, std::string_view frame);
    // Gives up what was not answered in time.
    void tick(std::uint64_t now_ms);
    // Gives up what this node was asked, as if the time were over.
    void give_up(cluster::NodeId to);

private:
    struct Open {
        cluster::NodeId to;
        std::uint64_t sent_ms;
        CallCallback done;
    };
    struct SlowPeer {
        std::uint64_t timeout_ms = 0;
        std::uint64_t until_ms = 0;
    };

    // Extends the peer's timeouts if the response to call `id` was late, or nearly so.
    void measure(std::uint64_t id, cluster::NodeId from);

    void handle(cluster::NodeId from, std::uint64_t id, std::string_view request);
    void finish(std::uint64_t id, cluster::NodeId from, Result<std::string> answer);

    const cluster::NodeId self_;
    std::uint64_t next_id_;
    net::Transport& transport_;
    const std::uint8_t channel_;
    ClusterMember::CallHandler handler_;
    std::map<std::uint64_t, Open> open_;
    std::multimap<std::uint64_t, std::uint64_t> deadlines_;  // Ids; also of answered calls.
    std::map<std::uint64_t, std::uint64_t> timed_out_;       // When each of these calls was sent.
    std::map<cluster::NodeId, SlowPeer> slow_peers_;
    // The ids of the latest requests of each peer, each at its remainder.
    std::map<cluster::NodeId, std::array<std::optional<std::uint64_t>, 1024>> handled_;
    std::uint64_t now_ms_ = 0;  // Of the last tick.
    // Answers may come when this is gone.
    std::shared_ptr<Calls*> alive_ = std::make_shared<Calls*>(this);
};

}  // namespace walrus::member
