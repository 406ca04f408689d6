// Classifies the sealed segments whose replicas are all on brokers that are down.
#pragma once

#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::member {

// Returns true if the segment is sealed and has records, but no replica on a running broker.
bool has_no_live_replica(const cluster::ClusterState& state, const cluster::Segment& segment);
// Returns the brokers that an operator must name to give up the segment's unavailable replicas, in
// ascending order.  Incomplete replicas count only if the segment has no complete one.
std::vector<cluster::NodeId> unavailable_brokers(const cluster::ClusterState& state,
                                                 const cluster::Segment& segment);
// Returns true if the segment has no live replica, but can be discarded without a loss, because the
// object store has all of its records, and none of them is known to be damaged.
bool is_only_in_bucket(const cluster::ClusterState& state, const cluster::Topic& topic,
                       const cluster::Segment& segment);

}  // namespace walrus::member
