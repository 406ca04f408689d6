#include "walrus/broker/compaction/compaction_plan.h"

#include <algorithm>
#include <ranges>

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
    const Offset start = topic.retained_start();
    const Offset output_end = std::max(start, topic.compacted.end);
    const Offset dirty = std::max(start, topic.compacted.uncompacted_from.value_or(output_end));
    CompactionPlan plan{.start = start, .dirty = dirty, .end = output_end, .min_end = output_end};

    double dirty_bytes = 0;
    // Copied records count as written at the copy.
    bool is_overdue = dirty < output_end;
    if (const cluster::Topic* const output = state.topic(topic.compacted.companion);
        is_overdue && (output == nullptr || age_of(output->first().opened_ms) < rules.min_lag_ms))
        return std::nullopt;
    // Restored records count as written at the restore.
    if (topic.is_remote(dirty) && age_of(topic.first().opened_ms) >= rules.min_lag_ms) {
        plan.end = topic.first().base;
        is_overdue = age_of(topic.first().opened_ms) >= rules.max_lag_ms;
    }
    for (const auto& [number, segment] : topic.segments) {
        if (number == topic.last().number ||
            age_of(cluster::sealed_no_later_than_ms(topic, segment)) < rules.min_lag_ms)
            break;
        const Offset from = std::max(output_end, segment.base);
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
    if (limit == 0 || compacted.companion == 0 || compacted.uncompacted_from ||
        compacted.base + 1 >= compacted.end)
        return std::nullopt;
    const std::uint64_t clean_bytes = compacted_bytes(state, topic);
    std::uint64_t bytes = clean_bytes;
    for (const auto& [number, segment] : topic.segments)
        if (segment.base >= compacted.end) bytes += segment.bytes;
    if (bytes <= limit + clean_bytes / kMaxWriteAmplification) return std::nullopt;
    return CompactionPlan{
        .start = std::min(topic.retained_start(), Offset{compacted.end.value - 1}),
        .dirty = compacted.end,
        .end = compacted.end,
        .surplus_bytes = bytes - limit,
        .shrink_from = compacted.base};
}

CompactionPlan plan_copy(const cluster::Topic& topic, Offset end) {
    const Offset start = topic.retained_start();
    const Offset dirty =
        std::max(start, topic.compacted.uncompacted_from.value_or(topic.compacted.end));
    return {.start = start, .dirty = dirty, .end = end, .uncompacted_from = dirty, .is_copy = true};
}

Offset copied_retention_start(const cluster::Topic& topic, const cluster::Topic& output) {
    const std::uint64_t limit = topic.config.retention.max_bytes;
    if (limit == 0) return {};
    std::uint64_t newer_bytes = 0;
    for (const auto& [number, segment] : topic.segments)
        if (segment.base >= topic.compacted.end) newer_bytes += segment.bytes;
    for (const auto& [number, segment] : std::views::reverse(output.segments)) {
        if (segment.length > 0 && newer_bytes >= limit)
            return topic.compacted.base + segment.end().value;
        newer_bytes += segment.bytes;
    }
    return {};
}

// When there are too many, the youngest wait with the new ones: none goes before its time.
std::vector<cluster::TombstoneAge> tombstones_after(std::vector<cluster::TombstoneAge> before,
                                                    const CompactionPlan& plan, bool has_new,
                                                    std::uint64_t wall_ms) {
    std::erase_if(
        before, [&](const cluster::TombstoneAge& age) { return age.end <= plan.tombstones_from; });
    if (!has_new) return before;
    if (before.size() == cluster::kMaxTombstoneAges) before.pop_back();
    before.push_back({plan.dirty_end(), wall_ms});
    return before;
}

}  // namespace walrus::broker
