// A partial state is a ClusterState that holds only what one shard of a broker needs: the brokers,
// some of the partitions, and the metadata entries other than those of groups and transactions.
// It has no remote logs.
//
// It applies no commands, because their outcomes depend on the rest of the state.  Instead, the
// owner of the complete state sends it the effects of each command as a StateUpdate.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

struct PartitionUpdate {
    TopicId id = 0;
    // Empty if the partition was deleted.  It has no committed offsets.  Its segments are the last
    // two and any other that has changed.
    std::optional<Topic> partition = {};
    SegmentNumber first_segment = 0;
    std::size_t segment_count = 0;
};

struct StateUpdate {
    Index applied_index = 0;
    TopicId next_topic = 0;
    std::optional<std::map<NodeId, Node>> nodes = {};
    std::vector<std::pair<std::string, KeptNote>> notes = {};  // An empty text deletes the entry.
    std::vector<PartitionUpdate> partitions = {};
};

// Returns an update that changes nothing but the position in the log.
StateUpdate empty_update(const ClusterState& state);
// Returns the update that gives an empty state everything except the partitions.
StateUpdate initial_update(const ClusterState& state);
// Returns the update that adds the partition with all of its segments.
PartitionUpdate whole_partition(const Topic& partition);

// These two describe a command that `state` has just applied.
std::vector<PartitionUpdate> changed_partitions(const ClusterState& state,
                                                const CommandBody& command,
                                                const CommandResult& result);
std::vector<std::pair<std::string, KeptNote>> changed_notes(const ClusterState& state,
                                                            const CommandBody& command);

// Returns the partition whose compaction output is `output`, or null if `state` does not have it.
const Topic* compacted_partition(const ClusterState& state, const Topic& output);

}  // namespace walrus::cluster
