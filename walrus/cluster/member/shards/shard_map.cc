#include "walrus/cluster/member/shards/shard_map.h"

#include <algorithm>
#include <iterator>
#include <tuple>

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

ShardMap::Role ShardMap::role_in(const cluster::Topic& partition) const {
    const cluster::Segment& last = partition.last();
    return last.leader.node != self_ && last.has_replica(self_) ? kFollower : last.leader.node;
}

// Compaction output has a higher id than its partition, so ascending ids keep the two together.
bool ShardMap::add_stored(const cluster::ClusterState& state, cluster::TopicId id,
                          std::uint32_t store) {
    if (owners_.contains(id)) return false;
    const cluster::Topic* const partition = state.topic(id);
    if (partition != nullptr && partition->is_companion()) {
        const cluster::Topic* const source = cluster::compacted_partition(state, *partition);
        const auto owner = source != nullptr ? owners_.find(source->id) : owners_.end();
        const std::uint32_t shard = owner != owners_.end() ? owner->second.shard : 0;
        const bool is_same_store = (shard == 0 ? 0 : shards_[shard - 1].store) == store;
        if (owner != owners_.end() && is_same_store) return pin(id, shard);
        return pin(id, least_used_shard(kFollower, store, id));
    }
    // The stored metadata may not have the newest partitions yet.
    Role role = partition != nullptr ? role_in(*partition) : kFollower;
    if (partition != nullptr && previous_leader(*partition) == self_) role = self_;
    Owner& owner = owners_[id];
    // A broker that was restarted follows all partitions, and later leads every third or so.  A
    // regular order would put all of those into the same shards.
    owner.shard = least_used_shard(role, store, scramble(id));
    if (!state.was_deleted(id)) set_role(owner, role);
    return true;
}

void ShardMap::add(const cluster::ClusterState& state, const cluster::Topic& partition) {
    if (partition.is_companion()) {
        const cluster::Topic* const source = cluster::compacted_partition(state, partition);
        pin(partition.id, shard_of(source != nullptr ? source->id : partition.id));
        return;
    }
    if (!takes_new_partitions()) return;
    const Role role = role_in(partition);
    const auto [at, is_new] = owners_.try_emplace(partition.id);
    // Each role breaks ties in a different order, so that their remainders do not add up.
    if (is_new) at->second.shard = least_used_shard(role, std::nullopt, role);
    set_role(at->second, role);
}

void ShardMap::remove(cluster::TopicId id) {
    if (auto removed = owners_.extract(id)) set_role(removed.mapped(), std::nullopt);
}

void ShardMap::remove_deleted(const cluster::ClusterState& state) {
    for (auto at = owners_.begin(); at != owners_.end();) {
        const cluster::TopicId id = (at++)->first;
        if (state.was_deleted(id)) remove(id);
    }
}

std::uint32_t ShardMap::least_used_shard(Role role, std::optional<std::uint32_t> store,
                                         std::uint64_t rotation) {
    using Load = std::pair<std::size_t, std::size_t>;  // In this role, and with a local replica.
    const std::vector<std::size_t>& same = counts_of(role);
    const std::vector<std::size_t>& led = counts_of(self_);
    const std::vector<std::size_t>& followed = counts_of(kFollower);
    std::vector<Load> disks;
    for (std::size_t i = 0; i < shards_.size(); ++i) {
        const std::uint32_t directory = shards_[i].directory;
        if (directory >= disks.size()) disks.resize(directory + 1);
        disks[directory].first += same[i];
        disks[directory].second += led[i] + followed[i];
    }
    const auto cost = [&](std::size_t i) {
        return std::tuple(disks[shards_[i].directory], Load(same[i], led[i] + followed[i]),
                          (i + rotation) % shards_.size());
    };
    std::uint32_t best = 0;
    for (std::uint32_t i = 0; i < shards_.size(); ++i) {
        const bool is_possible =
            store ? shards_[i].store == *store : shards_[i].takes_new_partitions;
        if (is_possible && (best == 0 || cost(i) < cost(best - 1))) best = i + 1;
    }
    return best;
}

void ShardMap::set_role(Owner& owner, std::optional<Role> role) {
    if (owner.shard == 0) return;
    if (owner.role) --counts_of(*owner.role)[owner.shard - 1];
    if (role) ++counts_of(*role)[owner.shard - 1];
    owner.role = role;
}

std::vector<std::size_t>& ShardMap::counts_of(Role role) {
    return counts_.try_emplace(role, shards_.size()).first->second;
}

}  // namespace walrus::member
