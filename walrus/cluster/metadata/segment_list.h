// Questions about the segments of a partition, and the number of partitions.
//
// From cluster version 3 on, empty segments are removed, so segment numbers have gaps.
#pragma once

#include <cstddef>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// The limit on partitions from cluster version 3 on.  The output of compaction counts as a
// partition, so this leaves space for 100,000 compacted partitions.
inline constexpr std::size_t kMaxPartitions = 250'000;

// Returns the number of partitions that the cluster may have at its cluster version.
std::size_t max_partitions(const ClusterData& data);

// Returns true if the segment is sealed and covers no offset, so that nothing depends on it.
bool has_no_offsets(const Segment& segment);

// Returns the last segment whose base is at most `offset`, or null if there is none.
const Segment* segment_containing(const Topic& topic, Offset offset);

}  // namespace walrus::cluster
