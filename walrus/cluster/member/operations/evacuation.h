// Evacuation: the passes over all segments that take a broker out of its partitions.
//
// The repair planner moves the replicas of sealed segments, and the broker's ReplicaDiscarder
// handles those that only the object store can replace.  Everything else is done here.
#pragma once

#include <optional>

#include "walrus/cluster/member/operations/removal_checks.h"
#include "walrus/cluster/metadata/segment_cursor.h"

namespace walrus::member {

// Used by the controller.  `context` must outlive it.
class Evacuation {
public:
    enum class Mode : std::uint8_t {
        kInspect,         // Changes nothing.
        kMoveReplicas,    // The broker must not be live.
        kEndAssignments,  // The broker must have been removed.
    };
    // The findings of one pass.
    struct Pass {
        BrokerDemand demand = {};
        Status can_move = {};  // Or the first reason why a replica cannot move.
        std::uint64_t replicas = 0;
        std::uint64_t reassignments = 0;  // Partitions that are being reassigned to the broker.
        std::uint64_t assignments = 0;    // Partitions whose manual assignment names the broker.
    };

    Evacuation(const OperationContext& context, cluster::NodeId broker)
        : context_(context), broker_(broker) {}

    // Visits the next slice of segments, and returns the findings when a pass ends.  A change of
    // the mode starts a new pass.
    std::optional<Pass> advance(Mode mode);

private:
    // These three return true if they have sent a command or a request.
    bool visit_partition(const cluster::Topic& partition);
    bool visit_replica(const cluster::Topic& topic, const cluster::Segment& segment);
    bool end_open_segment(const cluster::Topic& topic);
    // Returns true if the segment's seal waits for offline replicas.
    bool is_stuck(const cluster::Topic& topic, const cluster::Segment& segment);

    const OperationContext& context_;
    const cluster::NodeId broker_;
    Mode mode_ = Mode::kInspect;
    cluster::SegmentCursor cursor_;
    Pass pass_;
    PendingCommands pending_;
    std::optional<StuckSeals> stuck_;  // Fetched at most once per slice.
};

}  // namespace walrus::member
