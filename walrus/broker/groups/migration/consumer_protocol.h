// The subscriptions and assignments that consumers of the classic protocol embed in JoinGroup and
// SyncGroup.  The coordinator needs them only while a group changes its protocol.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/groups/consumer_group.h"

namespace walrus::broker {

struct ClassicSubscription {
    std::vector<std::string> topics = {};
    PartitionIds owned = {};  // Empty with an eager assignor, which revokes everything to rejoin.
};

struct ClassicAssignment {
    PartitionIds partitions = {};
    bool has_user_data = false;
};

// These return nothing if the bytes are malformed.  Partitions that do not exist are left out.
std::optional<ClassicSubscription> decode_subscription(const GroupProtocol& protocol,
                                                       const TopicView& view);
std::optional<ClassicAssignment> decode_assignment(std::string_view bytes, const TopicView& view);

// Encodes version 0, which every client reads.  Partitions of other than `topics` are left out.
std::string encode_assignment(const PartitionIds& partitions, const TopicShapes& topics);

}  // namespace walrus::broker
