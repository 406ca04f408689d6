// ClassicMembers: serves members of the classic protocol inside a ConsumerGroup (KIP-848), so that
// a running group can change its protocol one member at a time.
//
// The server assigns the partitions of such a member too.  Its generation is its member epoch.  A
// heartbeat asks it to rejoin whenever it has partitions to give up or to take.  Its JoinGroup then
// reports what it still owns, and its SyncGroup returns what it is assigned.
#pragma once

#include <optional>

#include "walrus/broker/groups/consumer_group.h"
#include "walrus/broker/groups/group_image.h"

namespace walrus::broker {

// A short-lived view of one group.  It is pure, like the group.
class ClassicMembers {
public:
    ClassicMembers(ConsumerGroup& group, std::uint64_t now_ms) : group_(group), now_ms_(now_ms) {}

    // Takes over a stable classic group, with its partitions.  The ConsumerGroup must be new.
    // Returns false if the members are not consumers, or depend on their own assignor.
    bool adopt(const GroupImage& classic, const TopicView& view);
    // Returns the equivalent classic group, once only classic members are left.  Its generation is
    // the group epoch.  That group must rebalance, because some partitions may have no owner.
    std::optional<GroupImage> as_classic_group() const;

    // A member that has no id gets `new_id`.
    JoinAnswer join(const JoinRequest& request, const std::string& new_id, const TopicView& view);
    SyncAnswer sync(const SyncRequest& request);
    ErrorCode heartbeat(const MemberIdentity& who);

private:
    // Checks the member id, instance id and generation, and extends the member's session.
    ErrorCode identify(const MemberIdentity& who);
    // Starts the member's rebalance timeout unless it is running, and returns kRebalanceInProgress.
    ErrorCode ask_to_rejoin(const std::string& id);
    // Returns the first of `offered` that all classic members other than `except` support, or null.
    const GroupProtocol* common_protocol(const std::vector<GroupProtocol>& offered,
                                         const std::string& except) const;

    ConsumerGroup& group_;
    const std::uint64_t now_ms_;
};

}  // namespace walrus::broker
