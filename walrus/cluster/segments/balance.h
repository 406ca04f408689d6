// Balance: who shall lead which topics, so that all live nodes lead their share.
#pragma once

#include <cstddef>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

struct LeaderMove {
    SegmentKey key = {};  // Open; the next one is led by `to`.
    NodeId from = kNobody;
    NodeId to = kNobody;

    bool operator==(const LeaderMove&) const = default;
};

// At most so many, each of which makes the shares more equal; nothing when none can.
std::vector<LeaderMove> plan_balance(const ClusterData& data, std::size_t most);

}  // namespace walrus::cluster
