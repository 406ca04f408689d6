// What a compaction output means for the availability of its partition (spec/compaction.md).
#pragma once

#include <string>

#include "walrus/cluster/metadata/partial_state.h"

namespace walrus::cluster {

// Returns true for an output that is unfinished or superseded, or whose partition is deleted.
// `state` must have all partitions, which the state of a shard does not.
inline bool is_unused_output(const ClusterState& state, const Topic& topic) {
    if (!topic.is_companion()) return false;
    const Topic* const partition = compacted_partition(state, topic);
    return partition == nullptr || partition->compacted.companion != topic.id;
}

// Returns true for a segment of an output that no client can need.  An output is used only after
// all of its records are sealed, and gets no more records afterwards.
inline bool is_disposable(const ClusterState& state, const Topic& topic, const Segment& segment) {
    return topic.is_companion() && (segment.length == 0 || is_unused_output(state, topic));
}

// Returns the name that operators know: that of the partition, also for one of its outputs.
inline std::string public_partition_name(const Topic& topic) {
    if (!topic.is_companion()) return topic.name;
    return topic.name.substr(0, topic.name.rfind('@')).substr(kCompanionPrefix.size());
}

}  // namespace walrus::cluster
