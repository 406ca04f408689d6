// SpaceCheck: whether the disks of the cluster have space, also after the loss of a broker.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/disk_reports.h"

namespace walrus::node {

// The space that repair needs to replace the replicas of one broker.
struct LossEstimate {
    cluster::NodeId node = cluster::kNobody;
    std::uint64_t needed_bytes = 0;
    std::uint64_t available_bytes = 0;  // Repair may use this much on the other brokers.

    bool fits() const { return needed_bytes <= available_bytes; }
    std::string text() const;
};

class SpaceCheck {
public:
    SpaceCheck(const cluster::ClusterState& state, cluster::DiskReports disks);

    // Counts a segment.  The results are complete when every segment has been visited.
    void visit(const cluster::Topic& partition, const cluster::Segment& segment);

    // Returns zeros while some live broker has not reported its disks.
    LossEstimate loss_of(cluster::NodeId node) const;
    // Returns the loss that leaves the least space, among those that need any.
    LossEstimate worst_loss() const;
    // Describes the full and low disks of the live brokers other than `ignored`.
    std::vector<std::string> shortages(cluster::NodeId ignored = cluster::kNobody) const;
    const cluster::DiskReports& disks() const { return disks_; }

private:
    // A replica is replaceable if repair would copy it to another broker.
    struct Stored {
        std::uint64_t sealed_bytes = 0;
        std::uint64_t replaceable_sealed_bytes = 0;
        std::uint64_t open_replicas = 0;
        std::uint64_t replaceable_open_replicas = 0;
    };

    const cluster::DiskReports disks_;
    std::vector<cluster::NodeId> live_;
    std::map<cluster::NodeId, Stored> stored_;
};

}  // namespace walrus::node
