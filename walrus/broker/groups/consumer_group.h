// ConsumerGroup: a group whose partitions the server assigns (Kafka's group.protocol=consumer).
// Pure: time and topics are given to it.
//
// Whenever members or topics change the group gets a new epoch and each member a target.  A member
// gets there by its heartbeats alone: it gives up what is no longer its own, takes the epoch, and
// is given the rest as others let go of it.  Nobody else stops reading meanwhile.
//
// Invariant: no partition is `assigned` to, or `revoking` by, two members.
#pragma once

#include <map>
#include <set>

#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

using PartitionId = std::pair<TopicUuid, std::int32_t>;
struct PartitionIds : std::set<PartitionId> {};

struct TopicShape {
    TopicUuid id = {};
    std::uint32_t partitions = 0;  // 0: there is no such topic.

    bool operator==(const TopicShape&) const = default;
};

// The topics, as a member may see them.
struct TopicView {
    std::function<TopicShape(const std::string& name)> shape;
    std::function<std::vector<std::string>(const std::string& pattern)> matching;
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

struct Consumer {
    std::optional<std::string> instance_id = {};
    std::optional<std::string> rack = {};
    std::string client_id = {};
    std::string client_host = {};
    std::uint32_t epoch = 0;
    std::uint32_t previous_epoch = 0;  // It may not have heard of the present one.
    bool is_away = false;
    std::uint64_t rebalance_timeout_ms = 0;
    std::vector<std::string> topics = {};
    std::string pattern = {};
    std::vector<std::string> matched = {};
    std::string assignor = {};
    PartitionIds target = {};
    PartitionIds assigned = {};
    PartitionIds revoking = {};

    std::set<std::string> subscribed() const;
    bool operator==(const Consumer&) const = default;
};

using Consumers = std::map<std::string, Consumer>;
using TopicShapes = std::map<std::string, TopicShape>;

class ConsumerGroup {
public:
    static constexpr std::uint64_t kHeartbeatMs = 1'000;
    static constexpr std::uint64_t kSessionMs = 45'000;

    ConsumerAnswer heartbeat(const ConsumerHeartbeat& beat, const TopicView& view,
                             std::uint64_t now_ms);
    // Takes out who is silent, or does not let go, for too long.
    void expire(std::uint64_t now_ms);
    // May it commit offsets?
    ErrorCode check_commit(const MemberIdentity& who) const;

    std::uint32_t epoch() const { return epoch_; }
    const Consumers& members() const { return members_; }
    const TopicShapes& topics() const { return topics_; }
    GroupState state() const;
    std::string_view assignor() const;  // What most members ask for.
    // Rises with everything that changes its image.
    std::uint64_t changes() const { return changes_; }

    // consumer_group_image.cc.  Members of a restored group have a session's time to be heard of.
    std::string image() const;
    static bool is_image(std::string_view bytes);
    static std::optional<ConsumerGroup> restore(std::string_view image, std::uint64_t now_ms);

private:
    struct Times {
        std::uint64_t heard_ms = 0;
        std::uint64_t revoking_since_ms = 0;
        std::uint64_t match_due_ms = 0;
    };

    ErrorCode admit(const MemberIdentity& who);
    ErrorCode identify(const ConsumerHeartbeat& beat) const;
    // True: the targets have to be found anew.
    bool subscribe(const ConsumerHeartbeat& beat, const TopicView& view, std::uint64_t now_ms);
    void reconcile(const ConsumerHeartbeat& beat, std::uint64_t now_ms);
    void rebalance();

    std::uint32_t epoch_ = 0;
    Consumers members_;
    TopicShapes topics_;  // That members read.
    std::map<std::string, Times> times_;
    std::uint64_t changes_ = 0;
    std::uint64_t session_ms_ = kSessionMs;
};

}  // namespace walrus::broker
