// StopCheck: whether a node may be stopped now: everything goes on without it that could.
//
// What no cluster of this size keeps up, such as a topic with one copy, is told and is no reason to
// wait: it would never end.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/segment_cursor.h"
#include "walrus/node/cluster/rack_check.h"
#include "walrus/node/cluster/space_check.h"

namespace walrus::node {

// Returns true if a segment stays available with `copies` of its replicas and `nodes` brokers.
bool stays_available(const cluster::TopicConfig& config, const cluster::Segment& segment,
                     std::size_t copies, std::size_t nodes);

class StopCheck {
public:
    // `state` outlives it.
    StopCheck(const cluster::ClusterState& state, const std::vector<cluster::NodeId>& voters,
              cluster::NodeId node, const cluster::DiskReports& disks = {});

    // For a turn of the loop: there may be very many topics.  False: all were looked at.
    bool go_on();

    // Why not now, and what will wait in any case; without these: it may be stopped, unnoticed.
    std::vector<std::string> reasons() const;
    std::vector<std::string> notes() const;
    // Returns only the reason that partitions need this broker's replicas, if they do.
    std::vector<std::string> replica_reasons() const;

private:
    struct Topics {
        std::set<std::string> seen;  // A partition and its compaction output count once.
        std::size_t count = 0;
        std::string names = {};  // Of the first few.

        void add(const std::string& name);
    };
    // In the order of precedence among the segments of one partition.
    enum class Without : std::uint8_t { kGoesOn, kWaitsAlways, kWaits };

    void count_nodes(const std::vector<cluster::NodeId>& voters);
    Without without_node(const cluster::Topic& topic, const cluster::Segment& segment) const;
    bool serves(cluster::NodeId id) const;

    const cluster::ClusterState& state_;
    const cluster::NodeId node_;
    RackCheck racks_;
    SpaceCheck space_;
    std::size_t others_ = 0;  // Nodes, whatever they do now.
    std::size_t others_serving_ = 0;
    std::size_t voters_ = 0;  // Of the metadata log.
    std::size_t other_voters_serving_ = 0;
    cluster::SegmentCursor cursor_;
    cluster::TopicId current_ = 0;      // The partition that is being checked,
    Without worst_ = Without::kGoesOn;  // and the result of its segments so far.
    Topics waiting_;
    Topics always_waiting_;
    Topics sealing_;  // Those whose seal may need an incomplete replica of this broker.
};

}  // namespace walrus::node
