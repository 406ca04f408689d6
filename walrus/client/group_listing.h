// Lists the groups of a cluster.  Each broker lists only the groups that it coordinates, and
// reports no error for the others.  These functions do not retry: after kNotLeader, kClosed or
// kTimeout, the caller refreshes the metadata and calls them again.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client {

// The protocol type with which ListGroups reports a share group.
inline constexpr std::string_view kShareProtocolType = "share";

struct CoordinatedGroup {
    std::string protocol_type = {};  // Empty if the group has never had a member.
    std::string state = {};          // Empty before Kafka 2.6.
    std::int32_t coordinator = -1;   // The broker that listed the group.
};
// By group id.  A group that two brokers list while it moves has the entry of either broker.
using CoordinatedGroups = std::map<std::string, CoordinatedGroup>;

// Returns the groups of every broker in the metadata.  Fails if a broker cannot be reached or is
// loading.  A group that has no coordinator, or that moves during the call, can be missing.
Result<CoordinatedGroups> list_groups(KafkaNodes& nodes);
// Does the same for the share groups only.  kUnsupported: the brokers cannot filter by type.
Result<CoordinatedGroups> list_share_groups(KafkaNodes& nodes);

// Returns every group, and fails with kNotLeader if a coordinator is missing or moves during the
// call.  With Kafka, it refreshes the metadata.  With Walrus, it needs the Describe permission on
// all groups, and contacts only the brokers that are coordinators.
Result<CoordinatedGroups> list_groups_completely(KafkaNodes& nodes, bool is_walrus);

// Returns one group id for each coordinator log of Walrus (spec/coordinators.md), in their order.
// Metadata hides these partitions, so a client finds their leaders with FindCoordinator.
std::vector<std::string> coordinator_probes();

}  // namespace walrus::client
