// The creation or change of a topic that a release below cluster version 7 has left unfinished.
//
// Those releases noted the remaining work in the settings of partition 0.  The controller finishes
// that work before it gives the topic a record (topic_conversion.h).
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

// Returns the command that deletes the note, which abandons any remaining work.
cluster::UpdateTopic end_pending_change(const cluster::Topic& first);

// Returns the first segment of a new partition, or nothing if too few brokers are available.
using PlacePartition = std::function<std::optional<cluster::NextSegment>(
    const cluster::TopicConfig&, std::uint32_t index)>;
// Returns the next slice of the pending change.
std::vector<cluster::CommandBody> pending_change_slice(const Core& core,
                                                       const cluster::Topic& first,
                                                       const PlacePartition& place);

}  // namespace walrus::broker
