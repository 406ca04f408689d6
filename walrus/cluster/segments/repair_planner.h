// RepairPlanner: the controller's decisions about sealed segments.
//
// It has missing replicas made, removes dead and stray replicas, moves the replicas of a broker
// that is decommissioned, and applies retention.  A segment is reviewed when a command changes it,
// and by a scan that runs in slices.  The scan is fast after a broker has changed its state.
// Otherwise it is only a safety net, and runs slowly enough to cost an idle cluster next to
// nothing.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/segment_cursor.h"
#include "walrus/cluster/segments/balancing/disk_balancer.h"
#include "walrus/cluster/segments/output.h"
#include "walrus/cluster/segments/repair/copy_schedule.h"
#include "walrus/cluster/segments/repair/retention_planner.h"

namespace walrus::cluster {

// Used by one thread at a time, and only while its broker is the controller.  `state` must outlive
// it.
class RepairPlanner {
public:
    // The number of ChangeReplicas proposals that the planner has in flight.
    static constexpr std::size_t kMaxProposals = 256;

    struct Options {
        std::uint32_t monitor_ticks = 100;  // Scans start at this interval.
        RepairOptions repair = {};
    };
    RepairPlanner(const Options& options, NodeId self, const ClusterState& state);

    // Forgets all requests, because the broker has become the controller or is no longer.
    void reset();
    // Checks the partition's configuration and newest segments after a command has changed it.
    void update(const Topic& topic, Output& out);
    // Checks the segment that a command has named.
    void update(const SegmentKey& key, Output& out);
    void tick(std::uint64_t tick, std::uint64_t wall_ms, Output& out);
    void set_disks(const DiskReports& disks) { disks_ = disks; }

    // Starts a fast scan at the next tick, or after the scan that is running.
    void request_scan() { is_scan_requested_ = needs_fast_scan_ = true; }
    // Starts or stops moving all replicas of sealed segments off a broker that is down or draining.
    // Moving also stops when the broker is live again.
    void set_decommissioning(NodeId node, bool is_decommissioning);

private:
    struct Proposed {
        Index version = 0;
        std::uint64_t tick = 0;
    };

    // Requests a scan if a broker has changed its state.
    void watch_nodes();
    // Continues the reviews of reconfigured partitions, and returns the budget that is left.
    std::size_t review_reconfigured(std::size_t budget);
    void continue_scan(std::size_t budget);
    // Counts and reviews one segment for the scan, and returns the cost.
    std::size_t scan_segment(const Topic& topic, const Segment& segment);
    // Schedules the copies and the removals that a segment needs.
    void review(const SegmentKey& key);
    std::vector<NodeId> review(const Topic& topic, const Segment& segment);
    // Returns true for an empty segment that DropSegments removes, and that is not worth a copy.
    bool is_removable(const Topic& topic, const Segment& segment) const;
    std::vector<NodeId> choose_targets(const Topic& topic, const Segment& segment);
    // Returns the replicas that can be removed now.
    std::vector<ReplicaId> surplus_replicas(const Topic& topic, const Segment& segment) const;
    std::vector<ReplicaId> leaving_replicas(const Segment& segment) const;
    // Returns the number of copies that must be made before the leaving replicas can be removed.
    std::size_t missing_without_leaving(const Topic& topic, const Segment& segment) const;
    // Sends the scheduled requests and proposals that fit into their limits.
    void dispatch(Output& out);
    void propose_removal(const SegmentKey& key, Output& out);

    Options options_;
    NodeId self_;
    const ClusterState& state_;
    std::uint64_t ticks_ = 0;
    CopySchedule schedule_;
    DiskReports disks_;
    RetentionPlanner retention_;
    DiskBalancer balancer_{state_};
    std::set<SegmentKey> removals_;  // Segments with surplus replicas.
    std::map<SegmentKey, Proposed> proposed_;
    bool has_dropped_removals_ = false;
    std::set<NodeId> decommissioning_;
    std::map<NodeId, NodeState> node_states_;
    std::map<TopicId, SegmentNumber> reconfigured_;  // The next segment to review.

    std::optional<SegmentCursor> scan_;
    bool is_scan_fast_ = false;
    bool needs_fast_scan_ = true;
    bool is_scan_requested_ = false;
    // Replicas and scheduled copies per broker, as counted by the last scan and the running one.
    std::optional<NodeLoads> loads_;
    NodeLoads counted_;
};

}  // namespace walrus::cluster
