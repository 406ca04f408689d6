// ShardMap: decides which shard of this broker owns a partition.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "walrus/cluster/member/shards/shard_layout.h"
#include "walrus/cluster/metadata/partial_state.h"

namespace walrus::member {

// A partition belongs to a shard of the store that had a replica of it when the broker started.
// Any other partition goes to the directory with the fewest partitions in the same role.  Among the
// possible shards, it gets the one with the fewest.  The owner never changes while the broker runs.
class ShardMap {
public:
    ShardMap() = default;
    // `shards` starts with shard 1.  Those that take new partitions come first.  If there are none,
    // the main shard takes them.
    ShardMap(cluster::NodeId self, std::vector<ShardPlace> shards)
        : self_(self), shards_(std::move(shards)) {}

    // Any shard can reject a message for an unknown partition.
    std::uint32_t shard_of(cluster::TopicId id) const {
        if (const auto found = owners_.find(id); found != owners_.end()) return found->second.shard;
        return takes_new_partitions() ? 1 : 0;
    }

    // Assigns the partition to `shard`.  Returns false if it was assigned before.
    bool pin(cluster::TopicId id, std::uint32_t shard) {
        return owners_.try_emplace(id, Owner{shard}).second;
    }
    // Assigns a partition of which `store` has a replica.  Returns false if it was assigned before.
    bool add_stored(const cluster::ClusterState& state, cluster::TopicId id, std::uint32_t store);
    // Must be called for a new partition before shard_of(), and for a changed one.  Compaction
    // output goes to the shard of the compacted partition, because that shard writes it.
    void add(const cluster::ClusterState& state, const cluster::Topic& partition);
    void remove(cluster::TopicId id);
    // Stops counting the partitions that an installed snapshot has deleted.
    void remove_deleted(const cluster::ClusterState& state);

private:
    // kFollower if this broker follows the partition, or else the partition's leader.  Partitions
    // without a local replica are spread too, because this broker may take them over.
    using Role = cluster::NodeId;
    static constexpr Role kFollower = cluster::kNobody;

    struct Owner {
        std::uint32_t shard = 0;
        std::optional<Role> role = {};  // Empty if the partition is not counted.
    };

    bool takes_new_partitions() const {
        return !shards_.empty() && shards_.front().takes_new_partitions;
    }
    Role role_in(const cluster::Topic& partition) const;
    // Chooses among the shards of `store`, or else among those that take new partitions.  Returns 0
    // if there is none.  `rotation` decides between equally used shards.
    std::uint32_t least_used_shard(Role role, std::optional<std::uint32_t> store,
                                   std::uint64_t rotation);
    // Moves the partition from the count of its previous role to that of `role`.
    void set_role(Owner& owner, std::optional<Role> role);
    // Returns the number of partitions in this role, indexed like `shards_`.
    std::vector<std::size_t>& counts_of(Role role);

    cluster::NodeId self_ = cluster::kNobody;
    std::vector<ShardPlace> shards_;
    std::unordered_map<cluster::TopicId, Owner> owners_;
    std::map<Role, std::vector<std::size_t>> counts_;
};

}  // namespace walrus::member
