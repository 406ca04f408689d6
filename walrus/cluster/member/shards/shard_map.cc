#include "walrus/cluster/member/shards/shard_map.h"

#include <algorithm>
#include <tuple>

namespace walrus::member {

void ShardMap::add(const cluster::ClusterState& state, const cluster::Topic& partition) {
    if (partition.is_companion()) {
        const cluster::Topic* const source = cluster::compacted_partition(state, partition);
        pin(partition.id, shard_of(source != nullptr ? source->id : partition.id));
        return;
    }
    if (directories_.empty()) return;
    const cluster::Segment& last = partition.last();
    const Role role =
        last.leader.node != self_ && last.has_replica(self_) ? kFollower : last.leader.node;
    const auto [at, is_new] = owners_.try_emplace(partition.id);
    if (is_new) at->second.shard = least_used_shard(role);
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

std::uint32_t ShardMap::least_used_shard(Role role) {
    using Load = std::pair<std::size_t, std::size_t>;  // In this role, and with a local replica.
    const std::vector<std::size_t>& same = counts_of(role);
    const std::vector<std::size_t>& led = counts_of(self_);
    const std::vector<std::size_t>& followed = counts_of(kFollower);
    std::vector<Load> disks(std::ranges::max(directories_) + 1);
    for (std::size_t i = 0; i < directories_.size(); ++i) {
        disks[directories_[i]].first += same[i];
        disks[directories_[i]].second += led[i] + followed[i];
    }
    // Each role breaks ties in a different order, so that their remainders do not add up.
    const auto cost = [&](std::size_t i) {
        return std::tuple(disks[directories_[i]], Load(same[i], led[i] + followed[i]),
                          (i + role) % directories_.size());
    };
    std::uint32_t best = 0;
    for (std::uint32_t i = 1; i < directories_.size(); ++i)
        if (cost(i) < cost(best)) best = i;
    return best + 1;
}

void ShardMap::set_role(Owner& owner, std::optional<Role> role) {
    if (owner.shard == 0 || owner.shard > directories_.size()) return;
    if (owner.role) --counts_of(*owner.role)[owner.shard - 1];
    if (role) ++counts_of(*role)[owner.shard - 1];
    owner.role = role;
}

std::vector<std::size_t>& ShardMap::counts_of(Role role) {
    return counts_.try_emplace(role, directories_.size()).first->second;
}

}  // namespace walrus::member
