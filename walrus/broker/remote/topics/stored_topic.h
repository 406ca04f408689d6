// One topic of a checkpoint, and the commands that restore it into a running cluster.
#pragma once

#include <deque>
#include <optional>
#include <set>

#include "walrus/broker/remote/checkpoint_reader.h"
#include "walrus/broker/remote/upkeep/checkpoint_expiry.h"

namespace walrus::broker {

struct StoredTopic {
    CheckpointId checkpoint = 0;
    std::uint64_t checkpoint_ms = 0;
    std::vector<CheckpointPartition> partitions = {};  // By index.  It is empty without the topic.
    std::map<std::string, std::string> share_notes = {};  // The entries of its share groups.
    // The newest checkpoint with an earlier topic of the same name, if a search has seen one.
    CheckpointId predecessor = 0;
    std::uint64_t read_bytes = 0;
};

// These two block.  They fail like read_manifest().
Result<StoredTopic> load_topic(objectstore::ObjectStore& store, CheckpointId id,
                               const std::string& name);
// Without `id`, it takes the newest checkpoint up to `generation` that has the topic.  kNotFound:
// there is none.
Result<StoredTopic> find_stored_topic(objectstore::ObjectStore& store,
                                      std::optional<CheckpointId> id, std::uint32_t generation,
                                      const KeptCheckpoints& kept, const std::string& name);

struct RestoreTarget {
    std::vector<cluster::TopicId> partitions = {};  // One for each stored partition.
    bool with_groups = false;
    std::uint64_t wall_ms = 0;
};
// Returns the commands in the order in which they must be applied, without their fence version.
std::deque<cluster::RestoreHistory> plan_history(const StoredTopic& stored,
                                                 const RestoreTarget& target);

}  // namespace walrus::broker
