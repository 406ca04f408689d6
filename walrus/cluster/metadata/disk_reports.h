// DiskReports: the disk space of all brokers, as they report it from cluster version 7 on.
//
// The reports steer placement and admission.  Safety never depends on them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "walrus/cluster/metadata/metadata.h"

namespace walrus::cluster {

struct ClusterData;

// The sizes are sums over the broker's disks.
struct DiskReport {
    std::uint64_t stored_bytes = 0;
    std::uint64_t copy_headroom_bytes = 0;  // Background copies may still use this much.
    bool is_any_low = false;                // Background copies to some disk are paused.
    bool is_any_full = false;               // Some disk takes no records of producers.
    bool are_all_full = false;
    bool accepts_leaders = false;  // Some disk is more than one WAL file away from being full.
    // If only some disks are full, it lists the partitions that write to them, in ascending order.
    std::vector<TopicId> full_partitions = {};
    bool accepts_compaction = true;  // Every disk still takes compaction output.

    bool operator==(const DiskReport&) const = default;
};

// A value that is cheap to copy.  A broker without a report counts as having space.
class DiskReports {
public:
    void set(NodeId node, DiskReport report);
    void erase(NodeId node);
    // Returns null if the broker has sent no report.
    const DiskReport* find(NodeId node) const;

    bool is_any_low() const { return is_any_low_; }
    bool is_any_full() const { return is_any_full_; }
    bool has_low_disk(NodeId node) const;
    bool has_full_disk(NodeId node) const;
    // Returns true if the broker's replica of the partition's open segment is on a full disk.
    bool is_full(NodeId node, TopicId partition) const;
    bool has_space_for_copy(NodeId node, std::uint64_t size_bytes) const;

    // Returns a full follower of the open segment if the ack quorum cannot be reached without full
    // followers, or else kNobody.  For compaction output, a follower is full only once compaction
    // has used up its share of the reserve.
    NodeId blocking_follower(const ClusterData& data, const Topic& partition) const;

private:
    using Reports = std::map<NodeId, std::shared_ptr<const DiskReport>>;

    void assign(Reports reports);

    std::shared_ptr<const Reports> reports_;
    bool is_any_low_ = false;
    bool is_any_full_ = false;
};

}  // namespace walrus::cluster
