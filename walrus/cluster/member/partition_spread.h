// PartitionSpread: spreads partitions evenly over some places, such as shards or data directories.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <tuple>
#include <vector>

#include "walrus/cluster/metadata/metadata.h"

namespace walrus::member {

// It counts leaders and followers separately.  The places are numbered from 0.
class PartitionSpread {
public:
    // kFollower if this broker follows the partition, or else the partition's leader.  Partitions
    // without a local replica are spread too, because this broker may take them over.
    using Role = cluster::NodeId;
    static constexpr Role kFollower = cluster::kNobody;

    // How one partition is counted.  The caller keeps it.
    struct Counted {
        std::uint32_t place = 0;
        Role role = kFollower;
    };

    PartitionSpread(cluster::NodeId self, std::uint32_t places) : self_(self), places_(places) {}

    Role role_in(const cluster::Topic& partition) const {
        const cluster::Segment& last = partition.last();
        return last.leader.node != self_ && last.has_replica(self_) ? kFollower : last.leader.node;
    }

    // Returns the usable place with the fewest partitions in this role, and then with the fewest
    // local replicas.  `rotation` decides between equally used places.  Some place must be usable.
    std::uint32_t least_used(Role role, std::uint64_t rotation,
                             const std::function<bool(std::uint32_t)>& is_usable = {}) {
        const auto cost = [&](std::uint32_t place) {
            return std::tuple(is_usable && !is_usable(place), counts_of(role)[place],
                              counts_of(self_)[place] + counts_of(kFollower)[place],
                              (place + rotation) % places_);
        };
        std::uint32_t best = 0;
        for (std::uint32_t place = 1; place < places_; ++place)
            if (cost(place) < cost(best)) best = place;
        return best;
    }

    // Counts a partition as `now` instead of `counted`, and stores that in `counted`.
    void recount(std::optional<Counted>& counted, std::optional<Counted> now) {
        if (counted) --counts_of(counted->role)[counted->place];
        if (now) ++counts_of(now->role)[now->place];
        counted = now;
    }

private:
    std::vector<std::size_t>& counts_of(Role role) {
        return counts_.try_emplace(role, places_).first->second;
    }

    const cluster::NodeId self_;
    const std::uint32_t places_;
    std::map<Role, std::vector<std::size_t>> counts_;
};

}  // namespace walrus::member
