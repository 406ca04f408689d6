// TopicRecord: a topic as clients know it.  The metadata has these from cluster version 7 on.
//
// One command decides each operation and carries out its first slice.  The record remembers the
// remaining work, which the controller finishes with ContinueTopic.  Rules: spec/topics.md.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/metadata.h"

namespace walrus::cluster {

// One command creates, configures or deletes so many partitions at most.
inline constexpr std::uint32_t kTopicSlicePartitions = 256;

// Says how a config change affects the replication of a partition.  A reassignment can give a
// partition another replication factor than partition 0 has, and other changes must keep that.
enum class ReplicationChange : std::uint8_t {
    kNone,
    kQuorums,  // The ack quorum and min.insync.replicas change.
    kFactor,   // The replication factor changes too.
};
constexpr ReplicationChange last_of(ReplicationChange) {
    return ReplicationChange::kFactor;
}

// The partitions that a new or growing topic is to get.
struct TopicGrowth {
    std::uint32_t partition_count = 0;  // The topic's number of partitions afterwards.
    std::uint64_t request = 0;          // Lets the proposer recognise an attempt that timed out.
    std::uint64_t spread = 0;           // Selects a leader when it is added to a partition's index.
    std::vector<std::vector<NodeId>> assignments = {};  // They belong to the last partitions.
    std::vector<std::uint64_t> start_offsets = {};      // By partition index.  The default is 0.

    bool operator==(const TopicGrowth&) const = default;
};

struct TopicRecord {
    TopicId id = 0;  // It is also the id of partition 0.
    // Every partition has this config, combined with its own replication (partition_config.h).
    TopicConfig config = {};
    // The ids of the partitions by index, and 0 for a missing one.  Those from `prepared_count` on
    // are orphans, which an earlier release left behind, unless the topic is being deleted.
    std::vector<TopicId> partitions = {};
    // Clients see so many partitions.  It is 0 while the topic is being created or deleted.
    std::uint32_t partition_count = 0;
    std::uint64_t created_by = 0;  // The TopicGrowth::request of the creation.
    // The configs in which the partitions differed when the topic was converted.
    std::vector<std::string> conflicts = {};

    TopicGrowth growth = {};           // The latest growth.  Its lists are cleared when it ends.
    std::uint32_t prepared_count = 0;  // The growth has reached this index.
    std::uint32_t outdated_count = 0;  // The partitions from 1 to this index have the old config.
    ReplicationChange replication_change = ReplicationChange::kNone;
    bool is_deleting = false;

    bool is_growing() const { return growth.partition_count > partition_count; }
    bool is_outdated(std::uint32_t index) const { return index > 0 && index <= outdated_count; }
    // Returns the number of partitions that ContinueTopic has yet to visit.
    std::size_t remaining_work() const {
        if (is_deleting) return partitions.size();
        return outdated_count + (is_growing() ? growth.partition_count - prepared_count : 0);
    }

    bool operator==(const TopicRecord&) const = default;
};

}  // namespace walrus::cluster
