// ShardMap: decides which shard of this broker owns a partition.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <unordered_map>

#include "walrus/cluster/member/partition_spread.h"
#include "walrus/cluster/metadata/partial_state.h"

namespace walrus::member {

// A partition goes to the shard with the fewest partitions in the same role.  Its owner never
// changes while the broker runs.  The map is used on the main loop, except for shard_on_any_loop().
class ShardMap {
public:
    // `shards` does not count the main shard, which owns all partitions if there is no other shard.
    ShardMap(cluster::NodeId self, std::uint32_t shards)
        : self_(self), shards_(shards), spread_(self, shards) {}

    // Any shard can reject a message for an unknown partition.
    std::uint32_t shard_of(cluster::TopicId id) const {
        if (shards_ == 0) return 0;
        const auto found = owners_.find(id);
        return found != owners_.end() ? found->second.shard : 1;
    }
    std::uint32_t shard_on_any_loop(cluster::TopicId id) const {
        const std::shared_lock lock(mutex_);
        return shard_of(id);
    }

    // None of the next three changes the shard of a partition that has one.  They require a further
    // shard.
    void pin(cluster::TopicId id, std::uint32_t shard) { owner_of(id, shard); }
    // Assigns a partition of which the start has found a replica.  The ids must ascend.
    void add_stored(const cluster::ClusterState& state, cluster::TopicId id);
    // Must be called for a new partition before shard_of(), and for a changed one.  Compaction
    // output goes to the shard of the compacted partition, because that shard writes it.
    void add(const cluster::ClusterState& state, const cluster::Topic& partition);
    void remove(cluster::TopicId id);
    // Removes the partitions that an installed snapshot has deleted.
    void remove_deleted(const cluster::ClusterState& state);

private:
    struct Owner {
        std::uint32_t shard = 0;
        std::optional<PartitionSpread::Counted> counted = {};
    };

    // Returns the partition's owner, which becomes `shard` if it has none.
    Owner& owner_of(cluster::TopicId id, std::uint32_t shard);
    void count(Owner& owner, PartitionSpread::Role role);

    const cluster::NodeId self_;
    const std::uint32_t shards_;
    PartitionSpread spread_;
    mutable std::shared_mutex mutex_;  // The main loop holds it while it adds or removes an owner.
    std::unordered_map<cluster::TopicId, Owner> owners_;
};

}  // namespace walrus::member
