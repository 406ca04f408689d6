// RetentionPlanner: the controller's periodic check for segments that are past their retention.
//
// A pass over all partitions runs in slices.  It pauses while too many proposals are in flight, and
// resumes as soon as one of them is applied.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/segments/output.h"
#include "walrus/cluster/segments/retention.h"

namespace walrus::cluster {

// Used by one thread at a time.  `state` must outlive the planner.
class RetentionPlanner {
public:
    static constexpr std::size_t kMaxProposals = 64;
    // Every broker deletes the segments of one command in one step.
    static constexpr std::size_t kMaxSegmentsPerProposal = 1024;

    explicit RetentionPlanner(const ClusterState& state) : state_(state) {}

    // Forgets the running pass and the proposals in flight.
    void reset();
    // Starts a pass, unless one is running.
    void start_pass();
    // Makes the next pass propose DropSegments for the partition, which removes its empty segments.
    void remove_empty_segments(TopicId partition) { with_empty_segments_.insert(partition); }
    void tick(std::uint64_t wall_ms, Output& out);
    // Must be called when the partition's metadata has changed.
    void update(TopicId partition, Output& out);

private:
    struct Drop {
        SegmentNumber goal = 0;      // The first segment that retention keeps.
        SegmentNumber proposed = 0;  // At most `goal`.
        Index config_version = 0;    // From which `goal` was derived.
        std::uint64_t tick = 0;
        Offset read_end = {};  // See RetentionScan.
    };

    // Checks partitions until the budget of this tick or the limit on proposals is reached.
    void resume_pass(Output& out);
    void propose(const Topic& partition, SegmentNumber goal, Offset read_end, Output& out);

    const ClusterState& state_;
    std::optional<TopicId> next_;  // Set during a pass.
    RetentionScan scan_;
    std::map<TopicId, Drop> proposed_;
    std::set<TopicId> with_empty_segments_;  // For the next pass.
    std::set<TopicId> empty_in_pass_;
    std::size_t budget_ = 0;
    std::uint64_t ticks_ = 0;
    std::uint64_t wall_ms_ = 0;
};

}  // namespace walrus::cluster
