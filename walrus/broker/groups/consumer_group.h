// ConsumerGroup: a group whose partitions the server assigns (Kafka's group.protocol=consumer).
// Pure: time and topics are given to it.
//
// Whenever members or topics change the group gets a new epoch and each member a target.  A member
// gets there by its heartbeats alone: it gives up what is no longer its own, takes the epoch, and
// is given the rest as others let go of it.  Nobody else stops reading meanwhile.
//
// Invariant: no partition is `assigned` to, or `revoking` by, two members.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/groups/held_partitions.h"
#include "walrus/broker/groups/target_assignment.h"

namespace walrus::broker {

// The topics, as a member may see them.
struct TopicView {
    std::function<TopicShape(const std::string& name)> shape;
    std::function<std::vector<std::string>(const std::string& pattern)> matching;
    // Members with the same `viewer` get the same result from `matching`, so they can share it.
    std::string viewer = {};
};

// What is nothing is as it was.
struct ConsumerHeartbeat {
    static constexpr std::int32_t kJoins = 0;
    static constexpr std::int32_t kLeaves = -1;
    static constexpr std::int32_t kWillBeBack = -2;  // A static member: its partitions wait.

    MemberIdentity who = {};  // The generation is the member's epoch, or one of those three.
    std::string client_id = {};
    std::string client_host = {};
    std::optional<std::string> rack = {};
    std::optional<std::uint64_t> rebalance_timeout_ms = {};
    std::optional<std::vector<std::string>> topics = {};
    std::optional<std::string> pattern = {};
    std::optional<std::string> assignor = {};
    std::optional<PartitionIds> owned = {};
    std::optional<std::uint64_t> session_ms = {};  // Of the whole group.
};

struct ConsumerAnswer {
    ErrorCode error = ErrorCode::kNone;
    std::string member_id = {};
    std::int32_t epoch = 0;
    std::optional<PartitionIds> assigned = {};  // Nothing: as it was.
};

class ConsumerGroup {
public:
    static constexpr std::uint64_t kHeartbeatMs = 1'000;
    static constexpr std::uint64_t kSessionMs = 45'000;

    ConsumerAnswer heartbeat(const ConsumerHeartbeat& beat, const TopicView& view,
                             std::uint64_t now_ms);
    // Removes the members whose session or rebalance timeout has passed.
    void expire(std::uint64_t now_ms);
    // Returns a time before which expire() has nothing to do.
    std::uint64_t next_expiry_ms() const { return next_expiry_ms_; }
    // Checks the member's epoch.  An older epoch may commit offsets of the partitions that the
    // member has owned ever since (KIP-1251).  Without offsets, only the current epoch passes.
    ErrorCode check_commit(const MemberIdentity& who,
                           const std::vector<OffsetCommit>& offsets = {}) const;

    std::uint32_t epoch() const { return epoch_; }
    const Consumers& members() const { return members_; }
    // Returns the id of the static member with this instance id, or null.
    const std::string* static_member(const std::optional<std::string>& instance_id) const;
    const TopicShapes& topics() const { return assignment_.shapes(); }
    const TargetAssignment& assignment() const { return assignment_; }
    GroupState state() const;
    // Returns the assignor that most members ask for.
    std::string_view assignor() const { return uses_ranges_ ? kRangeAssignor : kUniformAssignor; }
    // The wall-clock time at which the last member left, or 0.  A new member resets it.
    std::uint64_t empty_since_ms() const { return empty_since_ms_; }
    void set_empty_since_ms(std::uint64_t wall_ms);

    // --- persistence (consumer_group_image.cc) ---

    // Returns the whole group.
    std::string image() const;
    // Returns what has changed since the previous call, or "" if nothing has.  An image() that was
    // made at the previous call, followed by these bytes, is an image of the current group.
    std::string take_changes();
    static bool is_image(std::string_view bytes);
    // Returns nothing if the image is corrupt.  Each member gets a whole session to reappear.
    static std::optional<ConsumerGroup> restore(std::string_view image, std::uint64_t now_ms);

private:
    friend class ClassicMembers;
    friend struct StoredConsumerGroup;

    struct Times {
        std::uint64_t heard_ms = 0;
        std::uint64_t revoking_since_ms = 0;
        std::optional<std::uint64_t> sync_due_ms = {};  // Set while a classic member rejoins.
    };
    // A pattern's last match, as the subscription of a member that has used the result.
    struct Match {
        SharedSubscription subscription = {};
        std::uint64_t due_ms = 0;
    };
    // What take_changes() has not returned yet.
    struct Changes {
        bool group = false;
        std::vector<SharedSubscription> subscriptions = {};
        std::set<std::string> topics = {};
        std::set<std::string> members = {};
    };

    ErrorCode admit(const MemberIdentity& who);
    ErrorCode identify(const ConsumerHeartbeat& beat) const;
    void leave(const MemberIdentity& who);
    // Updates the member's client id, host, rack, timeout and assignor.  Returns true if the
    // assignor has changed.
    bool update_member(const ConsumerHeartbeat& beat);
    // Updates the member's subscription.  Returns true if it now has other topics.
    bool subscribe(const ConsumerHeartbeat& beat, const TopicView& view, std::uint64_t now_ms);
    // Looks up the member's topics if `is_needed`, and periodically all topics of the group.
    // Returns true if one of them has changed.
    bool refresh_topics(const Consumer& member, bool is_needed, const TopicView& view,
                        std::uint64_t now_ms);
    // Adds the topics that the member no longer subscribes to to its ongoing revocation.  Returns
    // true if its assigned partitions have changed.
    bool revoke_unsubscribed(const std::string& id);
    // Moves a member that has nothing left to revoke towards its target.  Returns true if its
    // assigned partitions have changed.
    bool reconcile(const ConsumerHeartbeat& beat, std::uint64_t now_ms);
    // Begins a new epoch, and does the first slice of its assignment.
    void rebalance();
    // Rebalances unless only classic members are left.  The group then becomes classic, and its
    // epoch becomes the generation, with which the members still commit their offsets.
    void rebalance_after_removal();
    void restart_assignment();
    // Does the next slice of the assignment, and begins a new epoch if that changes a target.
    void advance_assignment();
    void remove_member(Consumers::iterator member);
    // Returns the last moment at which the member is still in the group.
    std::uint64_t deadline_ms(const Consumers::value_type& member) const;

    std::uint32_t epoch_ = 0;
    Consumers members_;
    std::map<std::string, std::string> static_members_;  // Member ids by instance id.
    TargetAssignment assignment_;
    HeldPartitions held_;  // The partitions that a member is assigned or is revoking.
    bool uses_ranges_ = false;
    std::uint64_t empty_since_ms_ = 0;
    Changes changes_;

    std::map<std::string, Times> times_;
    std::map<std::pair<std::string, std::string>, Match> matches_;  // By pattern and viewer.
    std::uint64_t session_ms_ = kSessionMs;
    std::uint64_t next_expiry_ms_ = UINT64_MAX;
    std::uint64_t refresh_due_ms_ = 0;
};

}  // namespace walrus::broker
