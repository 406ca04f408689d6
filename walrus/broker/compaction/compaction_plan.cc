#include "walrus/broker/compaction/compaction_plan.h"

#include <algorithm>

#include "walrus/cluster/segments/retention.h"

namespace walrus::broker {
namespace {

std::uint64_t compacted_bytes(const cluster::ClusterState& state, const cluster::Topic& topic) {
    std::uint64_t bytes = 0;
    if (const cluster::Topic* output = state.topic(topic.compacted.companion))
        for (const auto& [number, segment] : output->segments) bytes += segment.bytes;
    return bytes;
}

}  // namespace

// Lags that are nearly equal would roll a segment at every check, hence the lower bound.
std::uint64_t rollover_age_ms(const CompactionRules& rules) {
    constexpr std::uint64_t kMaxSegmentsPerLag = 8;
    return std::max(rules.max_lag_ms - std::min(rules.min_lag_ms, rules.max_lag_ms),
                    rules.max_lag_ms / kMaxSegmentsPerLag);
}

std::optional<CompactionPlan> plan_compaction(const cluster::ClusterState& state,
                                              const cluster::Topic& topic,
                                              const CompactionRules& rules, Offset stable,
                                              std::uint64_t wall_ms) {
    const auto age_of = [&](std::uint64_t ms) { return wall_ms - std::min(wall_ms, ms); };
    const Offset start = topic.log_start_offset();
    const Offset dirty = std::max(start, topic.compacted.end);
    CompactionPlan plan{start, dirty, dirty};

    double dirty_bytes = 0;
    bool is_overdue = false;
    // Restored records count as written at the restore.
    if (topic.is_remote(dirty) && age_of(topic.first().opened_ms) >= rules.min_lag_ms) {
        plan.end = topic.first().base;
        is_overdue = age_of(topic.first().opened_ms) >= rules.max_lag_ms;
    }
    for (const auto& [number, segment] : topic.segments) {
        if (number == topic.last().number ||
            age_of(cluster::sealed_no_later_than_ms(topic, segment)) < rules.min_lag_ms)
            break;
        const Offset from = std::max(dirty, segment.base);
        const Offset to = std::min(stable, segment.base + segment.length);
        if (from >= to) continue;
        plan.end = to;
        dirty_bytes += static_cast<double>(segment.bytes) * static_cast<double>(to - from) /
                       static_cast<double>(segment.length);
        is_overdue |= age_of(segment.opened_ms) >= rules.max_lag_ms;
    }
    for (const cluster::TombstoneAge& age : topic.compacted.tombstones) {
        if (age_of(age.since_ms) < rules.tombstone_ms) break;
        plan.tombstones_from = age.end;
        is_overdue = true;
    }

    const std::uint64_t clean_bytes = start < dirty ? compacted_bytes(state, topic) : 0;
    if (const std::uint64_t most = topic.config.retention.max_bytes;
        most != 0 && start == topic.compacted.base)
        plan.surplus_bytes = clean_bytes - std::min(clean_bytes, most);

    const bool is_dirty =
        dirty_bytes > 0 &&
        dirty_bytes >= rules.dirty_ratio * (dirty_bytes + static_cast<double>(clean_bytes));
    if (plan.end == start || (!is_dirty && !is_overdue)) return std::nullopt;
    return plan;
}

// Deleting compacted records means rewriting the rest, so a small surplus is tolerated.
std::optional<CompactionPlan> plan_size_retention(const cluster::ClusterState& state,
                                                  const cluster::Topic& topic) {
    constexpr std::uint64_t kMaxWriteAmplification = 8;
    const cluster::Compacted& compacted = topic.compacted;
    const std::uint64_t limit = topic.config.retention.max_bytes;
    if (limit == 0 || compacted.companion == 0 || compacted.base + 1 >= compacted.end)
        return std::nullopt;
    const std::uint64_t clean_bytes = compacted_bytes(state, topic);
    std::uint64_t bytes = clean_bytes;
    for (const auto& [number, segment] : topic.segments)
        if (segment.base >= compacted.end) bytes += segment.bytes;
    if (bytes <= limit + clean_bytes / kMaxWriteAmplification) return std::nullopt;
    return CompactionPlan{
        .start = std::min(topic.log_start_offset(), Offset{compacted.end.value - 1}),
        .dirty = compacted.end,
        .end = compacted.end,
        .surplus_bytes = bytes - limit,
        .shrink_from = compacted.base};
}

// When there are too many, the youngest wait with the new ones: none goes before its time.
std::vector<cluster::TombstoneAge> tombstones_after(std::vector<cluster::TombstoneAge> before,
                                                    const CompactionPlan& plan, bool has_new,
                                                    std::uint64_t wall_ms) {
    std::erase_if(
        before, [&](const cluster::TombstoneAge& age) { return age.end <= plan.tombstones_from; });
    if (!has_new) return before;
    if (before.size() == cluster::kMaxTombstoneAges) before.pop_back();
    before.push_back({plan.end, wall_ms});
    return before;
}

}  // namespace walrus::broker
