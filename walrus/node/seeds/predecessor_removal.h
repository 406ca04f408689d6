// Decommissions the dead brokers that had this broker's peer address before it.
//
// Such a broker has lost its disk, but counts as a Raft voter until it is removed.  The controller
// rejects a decommission that would lose records or the quorum, and the request is then repeated.
#pragma once

#include <functional>
#include <string>

#include "walrus/cluster/member/member.h"
#include "walrus/net/loop.h"

namespace walrus::node {

// Used on the loop.  The member must not call back after this object is destroyed.
class PredecessorRemoval {
public:
    // `is_ready` returns true while the member's metadata is current.
    PredecessorRemoval(net::Loop& loop, member::ClusterMember& member,
                       std::function<bool()> is_ready);
    ~PredecessorRemoval() { stop(); }
    PredecessorRemoval(const PredecessorRemoval&) = delete;
    PredecessorRemoval& operator=(const PredecessorRemoval&) = delete;

    // Sends no further request.
    void stop();

private:
    // Requests the removal of one predecessor.  The checks end when there is none.
    void check();
    void check_after(std::uint64_t delay_ms);

    net::Loop& loop_;
    member::ClusterMember& member_;
    const std::function<bool()> is_ready_;
    net::TimerId timer_ = 0;
    bool is_stopped_ = false;
    std::size_t requests_ = 0;
    std::string last_message_;
};

}  // namespace walrus::node
