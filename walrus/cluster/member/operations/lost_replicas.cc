#include "walrus/cluster/member/operations/lost_replicas.h"

#include <algorithm>

#include "walrus/cluster/metadata/output_status.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/topics/damage_list.h"
#include "walrus/cluster/segments/repair/missing_replicas.h"

namespace walrus::member {

bool has_no_live_replica(const cluster::ClusterState& state, const cluster::Segment& segment) {
    return segment.length > 0 && cluster::live_replicas(state.data(), segment) == 0;
}

std::vector<cluster::NodeId> unavailable_brokers(const cluster::ClusterState& state,
                                                 const cluster::Segment& segment) {
    const bool has_complete =
        !std::ranges::all_of(segment.replicas, &cluster::ReplicaId::is_incomplete);
    std::vector<cluster::NodeId> brokers;
    for (const cluster::ReplicaId& replica : segment.replicas)
        if (!cluster::is_live_copy(state.data(), replica) &&
            !(has_complete && replica.is_incomplete()))
            brokers.push_back(replica.node);
    std::ranges::sort(brokers);
    return brokers;
}

bool is_only_in_bucket(const cluster::ClusterState& state, const cluster::Topic& topic,
                       const cluster::Segment& segment) {
    if (!has_no_live_replica(state, segment) || cluster::is_unused_output(state, topic))
        return false;
    const cluster::Topic& partition =
        topic.is_companion() ? *cluster::compacted_partition(state, topic) : topic;
    const cluster::RemoteLog* const log = state.data().remote_log(partition.id);
    // An upload from before the last compaction could bring deleted keys back.
    if (log == nullptr || (topic.is_companion() && log->compaction_output != topic.id))
        return false;
    const Offset base =
        topic.is_companion() ? partition.compacted.base + segment.base.value : segment.base;
    const Offset end = base + segment.length;
    if (end > log->stable_end()) return false;
    for (const cluster::Extent* extent = log->find(std::max(base, partition.log_start_offset()));
         extent != nullptr && extent->base < end; extent = log->find(extent->end))
        if (cluster::is_listed_as_damaged(state.data(), partition.id, *extent)) return false;
    return true;
}

}  // namespace walrus::member
