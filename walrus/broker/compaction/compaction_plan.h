// When a partition is compacted, and how far.  Pure.  The whole of it: walrus/spec/compaction.md.
#pragma once

#include <optional>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::broker {

// Kafka's min.cleanable.dirty.ratio, min. and max.compaction.lag.ms, delete.retention.ms.
struct CompactionRules {
    double dirty_ratio = 0.5;
    std::uint64_t min_lag_ms = 0;
    std::uint64_t max_lag_ms = INT64_MAX;
    std::uint64_t tombstone_ms = 86'400'000;
};

struct CompactionPlan {
    Offset start;  // Of the log.
    Offset dirty;  // No key is there twice before it.
    Offset end;
    Offset tombstones_from = {};      // Those before it have had their time.
    std::uint64_t surplus_bytes = 0;  // At the start, beyond retention.bytes.
};

// Nothing: it is not due.  `stable` is the last stable offset.
std::optional<CompactionPlan> plan_compaction(const cluster::ClusterState& state,
                                              const cluster::Topic& topic,
                                              const CompactionRules& rules, Offset stable,
                                              std::uint64_t wall_ms);

// What is to be remembered of the tombstones that are left when the plan is done.
std::vector<cluster::TombstoneAge> tombstones_after(std::vector<cluster::TombstoneAge> before,
                                                    const CompactionPlan& plan, bool has_new,
                                                    std::uint64_t wall_ms);

}  // namespace walrus::broker
