// Changes of a topic that has no record, which is every topic below cluster version 7.
//
// Brokers of earlier releases know only commands for single partitions.  So the command for
// partition 0 decides a creation or change, and notes the remaining work in that partition's
// settings.  The other partitions then get the config that partition 0 has.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "walrus/broker/core.h"

namespace walrus::broker {

struct PendingChange {
    std::uint32_t old_count = 0;  // Clients see so many partitions until there are `new_count`.
    std::uint32_t new_count = 0;
    std::uint32_t first_outdated = 0;  // The partitions from this index on need the new config.
    cluster::ReplicationChange replication = cluster::ReplicationChange::kNone;
};

// Returns the remaining work that the config of a partition 0 notes.
std::optional<PendingChange> pending_change(const cluster::TopicConfig& config);

// These two return the deciding command.  A `partition_count` of 0 adds no partition.
Result<cluster::CommandBody> legacy_create(const Core& core, const cluster::AddTopic& topic);
Result<cluster::CommandBody> legacy_alter(const Core& core, const cluster::Topic& first,
                                          const std::optional<cluster::ConfigChange>& change,
                                          std::uint32_t partition_count);

// Returns the first segment of a new partition, or nothing if too few brokers are available.
using PlacePartition = std::function<std::optional<cluster::NextSegment>(
    const cluster::TopicConfig&, std::uint32_t index)>;
// Returns the next slice of the pending change.  Only the broker that received the request knows
// the assignments and start offsets in `growth`.
std::vector<cluster::CommandBody> legacy_change_slice(const Core& core, const cluster::Topic& first,
                                                      const cluster::TopicGrowth& growth,
                                                      const PlacePartition& place);
// Returns the next slice of a deletion.  An interrupted deletion leaves a smaller topic.  It notes
// no remaining work, because brokers of earlier releases would keep accepting records for the
// topic.
std::vector<cluster::CommandBody> legacy_deletion_slice(const Core& core,
                                                        const cluster::Topic& first);

}  // namespace walrus::broker
