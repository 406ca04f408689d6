// Records leaders, the traffic between nodes and pauses of the host in the history.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "harness/driver/nodes.h"
#include "harness/resilience/clients/periodic_task.h"
#include "harness/resilience/history/history_writer.h"
#include "harness/resilience/network/network.h"

namespace walrus::harness {

// Each node is polled by its own thread, so a node that hangs delays no other sample.
class ClusterMonitor {
public:
    // Returns after the first samples.  `nodes` and `network` may be null.  All arguments must
    // outlive the monitor.
    ClusterMonitor(Nodes* nodes, Network* network, HistoryWriter& history, PacedClock& clock);

    // Stops the threads, and takes the last samples.
    void finish();

private:
    // Samples the traffic and every node, even if nothing has changed.
    void sample_all();
    // Records the node's view if it has changed.
    void sample_leaders(std::uint32_t node);
    void sample_traffic();
    // Records a pause if the previous call was too long ago.
    void detect_pause();

    Nodes* const nodes_;
    Network* const network_;
    HistoryWriter& history_;
    PacedClock& clock_;
    std::vector<std::optional<LeadershipView>> views_;  // The last recorded view of each node.
    std::uint64_t awake_ns_ = 0;
    std::deque<PeriodicTask> tasks_;
};

}  // namespace walrus::harness
