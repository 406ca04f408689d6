// RepairPlanner: the controller's decisions about sealed segments.
//
// It has missing replicas made, removes dead and stray replicas, and applies retention.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/output.h"

namespace walrus::cluster {

// Used by one thread at a time, and only while its broker is the controller.  `state` must outlive
// it.
class RepairPlanner {
public:
    struct Options {
        std::uint32_t propose_ticks = 5;  // As in ControllerOptions.
        std::uint32_t monitor_ticks = 100;
    };
    RepairPlanner(const Options& options, NodeId self, const ClusterState& state)
        : options_(options), self_(self), state_(state) {}

    // Forgets all requests, because the broker has become the controller or is no longer.
    void reset(std::uint64_t tick);
    // Checks the segments that the last applied command has changed.
    void update(const Topic& topic, Output& out);
    void tick(std::uint64_t tick, std::uint64_t wall_ms, Output& out);

private:
    void repair(const Topic& topic, const Segment& segment, Output& out);
    void ask_for_copies(const SegmentKey& key, const Segment& segment, std::size_t count,
                        Output& out);
    void ask_again(Output& out);

    Options options_;
    NodeId self_;
    const ClusterState& state_;
    std::uint64_t ticks_ = 0;
    // Nodes that are to make a copy of a segment, and do not have it yet; in ticks.
    struct Asked {
        std::vector<NodeId> nodes = {};
        std::uint64_t since = 0;
        std::uint64_t wait = 0;
        std::uint64_t next = 0;
    };
    std::map<SegmentKey, Asked> asked_;
    KnownLoads loads_;
};

}  // namespace walrus::cluster
