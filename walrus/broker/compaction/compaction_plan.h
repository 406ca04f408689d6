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
    // Set if the plan only enforces retention.bytes.  The surplus is counted from this offset, the
    // start of the current compaction output, which may lie below the log start offset.
    std::optional<Offset> shrink_from = {};
    Offset min_end = {};  // The output must reach that of the current output.
    // If it is set, the records from this offset on are only copied.
    std::optional<Offset> uncompacted_from = {};
    bool is_copy = false;                // The plan removes no committed record.
    std::uint64_t bytes_per_second = 0;  // 0 means no limit.

    // Returns the end of the records whose keys replace earlier records.
    Offset dirty_end() const { return uncompacted_from.value_or(end); }
};

// Returns the age at which the open segment is rolled over, so that its records can be compacted
// within max.compaction.lag.ms although they wait min.compaction.lag.ms after the rollover.
std::uint64_t rollover_age_ms(const CompactionRules& rules);

// Nothing: it is not due.  `stable` is the last stable offset.
std::optional<CompactionPlan> plan_compaction(const cluster::ClusterState& state,
                                              const cluster::Topic& topic,
                                              const CompactionRules& rules, Offset stable,
                                              std::uint64_t wall_ms);

// Returns a plan that deletes the oldest compacted records if the partition exceeds
// retention.bytes.  The plan compacts no further records, so it suits cleanup.policy=delete too.
std::optional<CompactionPlan> plan_size_retention(const cluster::ClusterState& state,
                                                  const cluster::Topic& topic);

// Returns a plan that copies the committed records before `end`, wherever they are stored.
CompactionPlan plan_copy(const cluster::Topic& topic, Offset end);
// Returns the log start offset that retention.bytes requires of an output with uncompacted records,
// or 0.  Such an output loses whole segments, and is not rewritten.
Offset copied_retention_start(const cluster::Topic& topic, const cluster::Topic& output);

// What is to be remembered of the tombstones that are left when the plan is done.
std::vector<cluster::TombstoneAge> tombstones_after(std::vector<cluster::TombstoneAge> before,
                                                    const CompactionPlan& plan, bool has_new,
                                                    std::uint64_t wall_ms);

}  // namespace walrus::broker
