#include "walrus/broker/compaction/compaction_plan.h"

#include <algorithm>

namespace walrus::broker {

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
    for (const auto& [number, segment] : topic.segments) {
        if (number == topic.last().number || age_of(segment.sealed_ms) < rules.min_lag_ms) break;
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

    std::uint64_t clean_bytes = 0;
    if (const cluster::Topic* companion = state.topic(topic.compacted.companion);
        companion != nullptr && start < dirty)
        for (const auto& [number, segment] : companion->segments) clean_bytes += segment.bytes;
    if (const std::uint64_t most = topic.config.retention.max_bytes;
        most != 0 && start == topic.compacted.base)
        plan.surplus_bytes = clean_bytes - std::min(clean_bytes, most);

    const bool is_dirty =
        dirty_bytes > 0 &&
        dirty_bytes >= rules.dirty_ratio * (dirty_bytes + static_cast<double>(clean_bytes));
    if (plan.end == start || (!is_dirty && !is_overdue)) return std::nullopt;
    return plan;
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
