// RepairRateMeter: measures how fast the cluster completes segment copies.
#pragma once

#include <cstdint>
#include <deque>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/segments/repair/options.h"

namespace walrus::cluster {

// The rate is the average over the last 30 seconds.  Large segments complete rarely, so the period
// extends to the last eight seconds in which a copy was completed, but not beyond ten minutes.
class RepairRateMeter {
public:
    // Calls add() if the command that was just applied to `state` has added a replica.
    void applied(std::uint64_t now_ms, const ClusterState& state, Bytes command,
                 const CommandResult& result);
    // Records that the metadata gained a replica of `size_bytes`.
    void add(std::uint64_t now_ms, std::uint64_t size_bytes);
    // Returns zeros until copies have been completed in two different seconds.
    RepairRate rate(std::uint64_t now_ms) const;

private:
    struct Second {
        std::uint64_t first_ms = 0;
        std::uint64_t last_ms = 0;
        std::uint64_t bytes = 0;
        std::uint64_t replicas = 0;
    };

    std::deque<Second> seconds_;  // The oldest comes first.
};

}  // namespace walrus::cluster
