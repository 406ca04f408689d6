// Questions about topics and their partitions.  They need the complete state, not that of a shard.
#pragma once

#include <string_view>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// This metadata entry exists while the topics may have older defaults than the brokers agree on.
inline constexpr const char* kDefaultsPendingNote = "cluster/topic-defaults/pending";

// Returns null if there is no such topic, or if it has not been converted yet.
const TopicRecord* find_record(const ClusterData& data, std::string_view topic);

struct RecordedPartition {
    const TopicRecord* record = nullptr;  // It is null if no record has the partition.
    std::uint32_t index = 0;
};
RecordedPartition record_of(const ClusterData& data, const Topic& partition);

// Returns the ids of all partitions with this topic name by index, and 0 for a missing one.
std::vector<TopicId> partitions_named(const ClusterData& data, std::string_view topic);
// Returns the number of partitions before the first missing one.
std::uint32_t count_before_gap(const std::vector<TopicId>& partitions);
// Returns true if one of the first `count` partitions has sealed records that are not deleted.
bool has_sealed_records(const ClusterData& data, const std::vector<TopicId>& partitions,
                        std::size_t count);

// Returns true if retention and compaction may delete records of the partition.  They must not do
// so while it has another config than its topic reports, or while clients cannot see it.
// A command that either has derived from the config carries the partition's version as its
// `config_version`.  Unless that is 0, the command is applied only if the partition still has that
// version and this function returns true.
bool may_clean_up(const ClusterData& data, const Topic& partition);

}  // namespace walrus::cluster
