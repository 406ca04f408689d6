// The members of a consumer group with server-side assignment (KIP-848), and what they subscribe
// to.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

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
using TopicShapes = std::map<std::string, TopicShape>;

// All members with the same subscription share one object, in memory and in the persisted group.
struct Subscription {
    std::vector<std::string> topics = {};  // As the member has sent them.
    std::string pattern = {};
    std::vector<std::string> matched = {};  // The topics that the pattern matches.

    // TargetAssignment sets these two.
    std::uint64_t number = 0;             // Unique among the subscriptions that a group has had.
    std::vector<std::string> names = {};  // `topics` and `matched`, sorted and without duplicates.
};
using SharedSubscription = std::shared_ptr<const Subscription>;

// What the group knows in addition about a member that speaks the classic protocol.
struct ClassicMembership {
    std::uint64_t session_timeout_ms = 0;
    std::vector<GroupProtocol> protocols = {};  // None has a metadata_prefix.
};

// The member epochs in which a member got its partitions (KIP-1251).
struct AssignmentEpochs {
    std::uint32_t first = 0;  // It applies to the partitions that `later` does not list.
    std::map<std::uint32_t, PartitionIds> later = {};
};

struct Consumer {
    std::optional<std::string> instance_id = {};
    std::optional<std::string> rack = {};
    std::string client_id = {};
    std::string client_host = {};
    std::uint32_t epoch = 0;
    std::uint32_t previous_epoch = 0;  // The member may not have received the current epoch.
    bool is_away = false;              // A static member that has left and is expected back.
    std::uint64_t rebalance_timeout_ms = 0;
    SharedSubscription subscription = {};  // Null only during the member's first heartbeat.
    std::string assignor = {};
    PartitionIds target = {};
    PartitionIds assigned = {};
    PartitionIds revoking = {};
    std::optional<ClassicMembership> classic = {};
    AssignmentEpochs assignment_epochs = {};
};
using Consumers = std::map<std::string, Consumer>;

}  // namespace walrus::broker
