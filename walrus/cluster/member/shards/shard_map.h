// ShardMap: decides which shard of this broker owns a partition.
#pragma once

#include <cstdint>
#include <unordered_map>

#include "walrus/cluster/metadata/partial_state.h"

namespace walrus::member {

// A partition belongs to the shard that stored a replica of it when the broker started.  Any other
// partition is placed by its id.  The owner never changes while the broker runs.
class ShardMap {
public:
    // New partitions go to the shards from 1 to `active`, or to the main shard if that is 0.
    explicit ShardMap(std::uint32_t active = 0) : active_(active) {}

    std::uint32_t shard_of(cluster::TopicId id) const {
        if (const auto found = pinned_.find(id); found != pinned_.end()) return found->second;
        if (active_ == 0) return 0;
        // Brokers lead partitions in turn, so the remainder alone could give all of one broker's
        // leaders to the same shard.
        return 1 + static_cast<std::uint32_t>((id + id / active_) % active_);
    }

    // Assigns the partition to `shard`.  Returns false if it was assigned before.
    bool pin(cluster::TopicId id, std::uint32_t shard) {
        return pinned_.try_emplace(id, shard).second;
    }
    // Must be called for a new partition before shard_of().  Compaction output goes to the shard of
    // the compacted partition, because that shard writes it.
    void add(const cluster::ClusterState& state, const cluster::Topic& partition) {
        if (!partition.is_companion()) return;
        const cluster::Topic* const source = cluster::compacted_partition(state, partition);
        pin(partition.id, shard_of(source != nullptr ? source->id : partition.id));
    }
    void remove(cluster::TopicId id) { pinned_.erase(id); }

private:
    std::uint32_t active_;
    std::unordered_map<cluster::TopicId, std::uint32_t> pinned_;
};

}  // namespace walrus::member
