// RackCheck: finds the racks whose loss would stop partitions or the metadata quorum.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::node {

// Used on the event loop.  It finds nothing in a cluster without racks.
class RackCheck {
public:
    // The broker `stopped` counts as down.
    RackCheck(const cluster::ClusterState& state, std::span<const cluster::NodeId> voters,
              cluster::NodeId stopped = cluster::kNobody);

    // Examines a segment.  The segments of one partition must be visited in a row.
    void visit(const cluster::Topic& partition, const cluster::Segment& segment);
    // Returns one sentence for each risk.
    std::vector<std::string> risks() const;

private:
    struct Rack {
        std::vector<cluster::NodeId> survivors;  // The available brokers of all other racks.
        bool holds_quorum = false;
        std::size_t stopped_partitions = 0;
        cluster::TopicId last_stopped = 0;
        std::string example;
    };

    std::map<std::string, Rack> racks_;
};

}  // namespace walrus::node
