// Merges the views of all nodes into the leaders of each partition over time.  Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "harness/resilience/history/history.h"

namespace walrus::harness {

// A view counts only if it is newer than all earlier ones, because a sick node reports stale
// leaders.
class LeaderTimeline {
public:
    struct State {
        PartitionLeader known = {};  // A partition without a leader keeps its previous one here.
        std::uint64_t changes = 0;   // Since the first sample.
    };

    explicit LeaderTimeline(const History& history);

    // Returns true if every partition was known when the window began, and a node responded after
    // its end.
    bool covers(TimeSpan window) const;
    State at(std::uint32_t partition, std::uint64_t at_ns) const;
    // Returns the index of the node that led the partition.
    std::optional<std::uint32_t> leader_at(std::uint32_t partition, std::uint64_t at_ns) const;
    // Returns the times at which a partition was seen with a new leader.
    const std::vector<std::uint64_t>& change_times() const { return change_times_; }

private:
    std::vector<std::map<std::uint64_t, State>> states_;  // By partition and time.
    std::map<std::int64_t, std::uint32_t> nodes_;         // By broker id.
    std::vector<std::uint64_t> change_times_;
    std::uint64_t last_sample_ns_ = 0;
};

}  // namespace walrus::harness
