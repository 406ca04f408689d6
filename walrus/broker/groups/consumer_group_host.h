// ConsumerGroupHost: connects one ConsumerGroup to the clock and to the offset store.
//
// It appends each change to the group's persisted metadata.  When the changes have become larger
// than the group itself, it replaces them with a new image, so a change costs about its own size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "walrus/broker/groups/consumer_group.h"
#include "walrus/broker/groups/group_world.h"
#include "walrus/broker/groups/migration/classic_members.h"

namespace walrus::broker {

// Used on the event loop, and owned by a shared_ptr.  `world` must outlive it.
class ConsumerGroupHost : public std::enable_shared_from_this<ConsumerGroupHost> {
public:
    ConsumerGroupHost(GroupWorld& world, std::string name, ConsumerGroup group);
    ~ConsumerGroupHost();
    ConsumerGroupHost(const ConsumerGroupHost&) = delete;
    ConsumerGroupHost& operator=(const ConsumerGroupHost&) = delete;

    const ConsumerGroup& group() const { return group_; }

    // Responds once the group's state is durable, so that no member learns anything that the next
    // coordinator would not know.
    void heartbeat(const ConsumerHeartbeat& beat, const TopicView& view,
                   std::function<void(const ConsumerAnswer&)> done);
    // Removes the member, without waiting until that is durable.
    ErrorCode expel(MemberIdentity who);
    // Removes the members that have timed out.  Also records the current time in an empty group
    // that does not know when it became empty.
    void expire_members();
    // What a member learns through this view must not be sent before persist() has succeeded.
    ClassicMembers classic_members() { return {group_, world_.loop.now_ms()}; }
    // Writes what has changed, and calls `done` when all changes so far are durable.
    void persist(StatusCallback done);

private:
    void on_persisted(const Status& status);
    // Updates the timer and whether the group is idle.
    void update_schedule();

    GroupWorld& world_;
    const GroupEpoch epoch_;
    const std::string name_;
    ConsumerGroup group_;
    std::size_t writes_in_flight_ = 0;
    bool has_failed_ = false;  // The persisted metadata may lack changes that were taken.
    // What may still be appended before the next image.  0 until this host has written an image.
    std::size_t appendable_bytes_ = 0;
    net::TimerId timer_ = 0;
    std::uint64_t timer_due_ms_ = UINT64_MAX;
};

}  // namespace walrus::broker
