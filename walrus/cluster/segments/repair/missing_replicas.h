// Counts of the replicas that a segment has and lacks.  They allocate nothing, because they run for
// every segment of the cluster.
#pragma once

#include <cstddef>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// Returns the number of the segment's complete replicas on brokers that serve.
std::size_t live_replicas(const ClusterData& data, const Segment& segment);

// Returns the number of replicas that repair or a reassignment can create now.  That requires a
// sealed segment, a live replica to copy from, and live brokers without a replica.
std::size_t repairable_replicas(const ClusterData& data, const TopicConfig& config,
                                const Segment& segment);

}  // namespace walrus::cluster
