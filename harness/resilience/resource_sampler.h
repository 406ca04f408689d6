// ResourceSampler: writes the memory, disk use, CPU time and segments of brokers to the history.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "harness/driver/nodes.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/history/history_writer.h"
#include "harness/resilience/neighbours.h"

namespace walrus::harness {

// Returns the RssAnon of a process, or nothing if the process has ended.
std::optional<std::uint64_t> anonymous_memory_bytes(pid_t pid);
// Returns the allocated blocks of all files below `directory`.  Holes do not count.
std::uint64_t allocated_bytes(const std::string& directory);

// The constructor and node_healed() are called on the thread that uses the nodes.  sample() may be
// called on one other thread.  All arguments must outlive the sampler.
class ResourceSampler {
public:
    ResourceSampler(Nodes& nodes, HistoryWriter& history, PacedClock& clock);

    // Writes one sample.  Brokers that are down or still starting are left out.
    void sample();
    // Samples the node's present process from now on.  If that is a new process that kept the
    // node's data, it also records the restart, which began at `started_ns`.
    void node_healed(std::uint32_t node, std::uint64_t started_ns, bool kept_data);

private:
    Nodes& nodes_;
    const BrokerAdmin* const admin_;  // Null if the brokers report no segment counts.
    HistoryWriter& history_;
    PacedClock& clock_;
    Neighbours neighbours_;
    std::mutex mutex_;
    std::vector<NodeFacts> facts_;  // Guarded by mutex_.
};

}  // namespace walrus::harness
