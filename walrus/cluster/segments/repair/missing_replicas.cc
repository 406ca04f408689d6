#include "walrus/cluster/segments/repair/missing_replicas.h"

#include <algorithm>

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/reassignment.h"

namespace walrus::cluster {

std::size_t live_replicas(const ClusterData& data, const Segment& segment) {
    return static_cast<std::size_t>(
        std::ranges::count_if(segment.replicas, [&](const ReplicaId& replica) {
            return is_live_copy(data, replica) &&
                   (segment.failed_replicas == 0 || segment.has_complete_replica(replica.node));
        }));
}

std::size_t repairable_replicas(const ClusterData& data, const TopicConfig& config,
                                const Segment& segment) {
    if (segment.state != SegmentState::kSealed) return 0;
    const std::size_t live = live_replicas(data, segment);
    if (live == 0 || (live >= config.replication_factor && !is_pinned(config))) return 0;
    std::size_t candidates = 0;
    for (const auto& [id, node] : data.nodes) {
        if (node.state != NodeState::kLive || segment.has_complete_replica(id)) continue;
        ++candidates;
    }
    const std::size_t missing =
        config.replication_factor - std::min<std::size_t>(live, config.replication_factor);
    return std::max(awaited_nodes(data, config, segment).size(), std::min(missing, candidates));
}

}  // namespace walrus::cluster
