#include "walrus/cluster/member/shards/shard_map.h"

#include <iterator>

namespace walrus::member {
namespace {

std::uint64_t scramble(std::uint64_t value) {
    constexpr std::uint64_t kGoldenRatio = 0x9E37'79B9'7F4A'7C15;
    value *= kGoldenRatio;
    return (value ^ (value >> 32)) * kGoldenRatio >> 32;
}

// The balancer returns a partition to this broker.
cluster::NodeId previous_leader(const cluster::Topic& partition) {
    if (partition.segments.size() < 2) return cluster::kNobody;
    return std::prev(partition.segments.end(), 2)->second.leader.node;
}

}  // namespace

ShardMap::Owner& ShardMap::owner_of(cluster::TopicId id, std::uint32_t shard) {
    if (const auto found = owners_.find(id); found != owners_.end()) return found->second;
    const std::unique_lock lock(mutex_);
    return owners_[id] = {shard};
}

void ShardMap::count(Owner& owner, PartitionSpread::Role role) {
    if (owner.shard > 0) spread_.recount(owner.counted, {{owner.shard - 1, role}});
}

// Compaction output has a higher id than its partition, so ascending ids keep the two together.
void ShardMap::add_stored(const cluster::ClusterState& state, cluster::TopicId id) {
    // The stored metadata may not have the newest partitions yet.
    const cluster::Topic* const partition = state.topic(id);
    if (partition != nullptr && partition->is_companion()) return add(state, *partition);
    PartitionSpread::Role role =
        partition != nullptr ? spread_.role_in(*partition) : PartitionSpread::kFollower;
    if (partition != nullptr && previous_leader(*partition) == self_) role = self_;
    // A broker that was restarted follows all partitions, and later leads every third or so.  A
    // regular order would put all of those into the same shards.
    Owner& owner = owner_of(id, 1 + spread_.least_used(role, scramble(id)));
    if (!state.was_deleted(id)) count(owner, role);
}

void ShardMap::add(const cluster::ClusterState& state, const cluster::Topic& partition) {
    if (partition.is_companion()) {
        const cluster::Topic* const source = cluster::compacted_partition(state, partition);
        if (source != nullptr && !owners_.contains(source->id)) add(state, *source);
        return pin(partition.id, shard_of(source != nullptr ? source->id : partition.id));
    }
    // Each role breaks ties in a different order, so that their remainders do not add up.
    const PartitionSpread::Role role = spread_.role_in(partition);
    const std::uint32_t shard =
        owners_.contains(partition.id) ? 0 : 1 + spread_.least_used(role, role);
    count(owner_of(partition.id, shard), role);
}

void ShardMap::remove(cluster::TopicId id) {
    const std::unique_lock lock(mutex_);
    if (auto removed = owners_.extract(id)) spread_.recount(removed.mapped().counted, {});
}

void ShardMap::remove_deleted(const cluster::ClusterState& state) {
    for (auto at = owners_.begin(); at != owners_.end();) {
        const cluster::TopicId id = (at++)->first;
        if (state.was_deleted(id)) remove(id);
    }
}

}  // namespace walrus::member
