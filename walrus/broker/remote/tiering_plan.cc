#include "walrus/broker/remote/tiering_plan.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <ranges>

#include "walrus/broker/partition/expiry_search.h"
#include "walrus/broker/topics/cluster_configs.h"
#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/cluster/metadata/topics/replacement_log.h"
#include "walrus/cluster/segments/retention.h"

namespace walrus::broker {
namespace {

// Small extents are merged when this many of a similar size have accumulated.
constexpr std::size_t kMergeFanIn = 8;
// Every broker deletes the segments of one command in one step.
constexpr std::size_t kSegmentsPerOffload = 1'024;
// The records of one command are read back before any of their disk space is freed.
constexpr std::uint64_t kBytesPerOffload = std::uint64_t{4} << 30;

std::optional<std::uint64_t> unless_negative(std::int64_t value) {
    return value < 0 ? std::nullopt : std::optional(static_cast<std::uint64_t>(value));
}

std::uint64_t sealed_age_ms(const cluster::Topic& topic, const cluster::Segment& segment,
                            std::uint64_t wall_ms) {
    return wall_ms - std::min(wall_ms, cluster::sealed_no_later_than_ms(topic, segment));
}

std::uint64_t local_size_bytes(const LedPartition& partition) {
    std::uint64_t bytes = partition.open_bytes;
    for (const auto& [number, segment] : partition.topic.segments) bytes += segment.bytes;
    return bytes;
}

// Returns the base of the last stable extents if they are worth uploading again, or else their end.
// Each byte is uploaded once more for every fivefold growth of its extent.
Offset merge_start(const LedPartition& partition, std::uint64_t object_bytes) {
    Offset start = partition.stable_uploaded_end();
    if (partition.log == nullptr) return start;
    const cluster::Topic& topic = partition.topic;
    Offset first_local = std::max({topic.trimmed, topic.first().base, topic.compacted.end});
    // The extents from before a loss stay as they are, because only they have the lost records.
    for (const auto& [number, segment] : topic.segments)
        if (segment.lost_records > 0) first_local = std::max(first_local, segment.end());
    std::uint64_t newer_bytes = 0;
    std::size_t count = 0;
    for (auto at = partition.log->extents.rbegin(); at != partition.log->extents.rend(); ++at) {
        const cluster::Extent& extent = at->second;
        if (!extent.is_stable) continue;
        if (extent.base < first_local || extent.batch_bytes >= object_bytes / 4) break;
        // A merge must fit into half an object.  One that is cut short would shorten the log.
        if (newer_bytes + extent.batch_bytes >= object_bytes / 4) return extent.base;
        if (++count >= kMergeFanIn && extent.batch_bytes <= newer_bytes / 4) start = extent.base;
        newer_bytes += extent.batch_bytes;
    }
    return start;
}

}  // namespace

bool allows_uploads(const ClusterConfigs& configs, const cluster::TopicConfig& config) {
    return configs.setting(config, kCopyDisableConfig) != "true";
}

TieringRules tiering_rules(const ClusterConfigs& configs, const cluster::TopicConfig& config) {
    if (!cluster::has_remote_storage(config) || configs.is_compacted(config) ||
        !allows_uploads(configs, config))
        return {};
    const auto number = [&](std::string_view name) {
        return config_number(configs.setting(config, name)).value_or(-1);
    };
    TieringRules rules{.is_tiered = true,
                       .local_ms = unless_negative(number(kLocalRetentionMsConfig)),
                       .local_bytes = unless_negative(number(kLocalRetentionBytesConfig)),
                       .copy_lag_ms = unless_negative(number(kCopyLagMsConfig)),
                       .copy_lag_bytes = unless_negative(number(kCopyLagBytesConfig))};
    if (!rules.copy_lag_ms) rules.copy_lag_ms = rules.local_ms;
    if (!rules.copy_lag_bytes) rules.copy_lag_bytes = rules.local_bytes;
    return rules;
}

std::uint32_t retention_class(const ClusterConfigs& configs, const cluster::TopicConfig& config) {
    constexpr std::uint32_t kUnlimitedClass = 100;
    constexpr std::uint64_t kShortestClassMs = 21'600'000;
    if (configs.is_compacted(config)) return 0;
    const cluster::Retention& keep = config.retention;
    if (keep.max_age_ms == 0) return kUnlimitedClass + (keep == cluster::Retention() ? 1 : 0);
    return 1 + static_cast<std::uint32_t>(std::bit_width(keep.max_age_ms / kShortestClassMs));
}

bool belongs_on_disks(const ClusterConfigs& configs, const cluster::TopicConfig& config) {
    if (!cluster::has_remote_storage(config) || configs.is_compacted(config)) return true;
    const TieringRules rules = tiering_rules(configs, config);
    return rules.is_tiered && !rules.local_ms && !rules.local_bytes;
}

Offset LedPartition::uploaded_end() const {
    return std::max(topic.retained_start(), log == nullptr ? Offset() : log->end());
}

Offset LedPartition::stable_uploaded_end() const {
    return std::max(topic.retained_start(), log == nullptr ? Offset() : log->stable_end());
}

Offset tiering_goal(const LedPartition& partition, const TieringRules& rules,
                    std::uint64_t wall_ms) {
    if (!rules.is_tiered) return {};
    std::uint64_t newer_bytes = partition.open_bytes;
    for (const auto& [number, segment] : std::views::reverse(partition.topic.segments)) {
        const bool is_due = (rules.copy_lag_ms && sealed_age_ms(partition.topic, segment,
                                                                wall_ms) >= *rules.copy_lag_ms) ||
                            (rules.copy_lag_bytes && newer_bytes >= *rules.copy_lag_bytes);
        if (segment.length > 0 && is_due) return segment.base + segment.length;
        newer_bytes += segment.bytes;
    }
    return {};
}

std::uint64_t upload_lag_bytes(const LedPartition& partition) {
    const Offset uploaded = partition.stable_uploaded_end();
    std::uint64_t bytes = 0;
    for (const auto& [number, segment] : std::views::reverse(partition.topic.segments)) {
        if (segment.length > 0 && segment.base + segment.length <= uploaded) break;
        bytes += segment.bytes;
    }
    return bytes;
}

std::optional<UploadRange> plan_upload(const LedPartition& partition, Offset tiered_end,
                                       std::optional<UploadGoal> checkpoint,
                                       std::uint64_t object_bytes) {
    const UploadGoal goal = checkpoint.value_or(UploadGoal());
    const Offset start = partition.topic.retained_start();
    const Offset stable_end = partition.stable_uploaded_end();
    UploadRange range{.end = std::min(std::max(tiered_end, goal.end), partition.high_watermark),
                      .takes_unstable = checkpoint.has_value()};
    if (range.end <= start) return std::nullopt;
    if (is_outdated_by_compaction(partition.topic, partition.log)) {
        range.from = start;
        return range;
    }
    const bool can_extend_stable = stable_end < std::min({std::max(tiered_end, goal.stable),
                                                          partition.last_stable, range.end});
    if (!can_extend_stable && partition.uploaded_end() >= std::min(goal.end, range.end))
        return std::nullopt;
    range.starts_stable = can_extend_stable || partition.uploaded_end() == stable_end;
    range.from =
        range.starts_stable ? merge_start(partition, object_bytes) : partition.uploaded_end();
    return range;
}

std::optional<UploadRange> plan_replacement(LedPartition partition,
                                            const cluster::RemoteLog* replacement,
                                            Offset tiered_end, std::optional<UploadGoal> checkpoint,
                                            std::uint64_t object_bytes) {
    if (!checkpoint && tiered_end == Offset()) return std::nullopt;
    UploadGoal goal = checkpoint.value_or(UploadGoal());
    goal.stable = std::max(goal.stable, partition.log->stable_end());
    goal.end = std::max({goal.end, partition.log->end(), partition.topic.compacted.end});
    partition.log = replacement;
    return plan_upload(partition, tiered_end, goal, object_bytes);
}

std::optional<cluster::SegmentNumber> plan_offload(const LedPartition& partition,
                                                   const TieringRules& rules, std::uint64_t wall_ms,
                                                   bool may_take_last) {
    const cluster::Topic& topic = partition.topic;
    if (!rules.is_tiered || partition.log == nullptr ||
        is_outdated_by_compaction(partition.topic, partition.log))
        return std::nullopt;
    // The last sealed segment with records carries the producer state, which a failover needs.
    cluster::SegmentNumber last_with_records = 0;
    for (const auto& [number, segment] : topic.segments)
        if (segment.length > 0) last_with_records = number;
    if (may_take_last) last_with_records = topic.last().number;
    const Offset uploaded = partition.log->stable_end();
    std::uint64_t local_bytes = local_size_bytes(partition);
    const std::uint64_t initial_bytes = local_bytes;
    auto kept = topic.segments.begin();
    for (std::size_t i = 0; i < kSegmentsPerOffload && kept->first < last_with_records; ++i) {
        const cluster::Segment& segment = kept->second;
        local_bytes -= segment.bytes;
        const bool is_due = (rules.local_ms &&
                             sealed_age_ms(partition.topic, segment, wall_ms) > *rules.local_ms) ||
                            (rules.local_bytes && local_bytes >= *rules.local_bytes);
        if (!is_due || segment.end() > uploaded) break;
        ++kept;
        if (initial_bytes - local_bytes >= kBytesPerOffload) break;
    }
    // Records that were copied back count as sealed when the segment after them was opened.
    const bool is_output_due =
        topic.compacted.companion != 0 && uploaded >= kept->second.base &&
        ((rules.local_ms && wall_ms > kept->second.opened_ms + *rules.local_ms) ||
         (rules.local_bytes && initial_bytes >= *rules.local_bytes));
    if ((kept == topic.segments.begin() && !is_output_due) ||
        kept->second.base < topic.compacted.end)
        return std::nullopt;
    return kept->first;
}

Offset size_retention_start(const LedPartition& partition) {
    const cluster::Topic& topic = partition.topic;
    const cluster::Retention& keep = topic.config.retention;
    if (!topic.has_remote_history || partition.log == nullptr ||
        (keep.max_bytes == 0 && keep.max_records == 0))
        return {};
    // An extent that reaches into the local segments is not counted, so nothing counts twice.
    std::uint64_t newer_bytes = local_size_bytes(partition);
    std::uint64_t skipped_offsets = 0;
    for (const auto& [number, segment] : topic.segments) skipped_offsets += segment.lost_records;
    const auto& extents = partition.log->extents;
    for (auto at = extents.lower_bound(topic.first().base.value); at != extents.begin();) {
        const cluster::Extent& extent = (--at)->second;
        const Offset end = std::min(extent.end, topic.first().base);
        if ((keep.max_bytes != 0 && newer_bytes >= keep.max_bytes) ||
            (keep.max_records != 0 &&
             partition.high_watermark >= end + keep.max_records + skipped_offsets))
            return end;
        if (end == extent.end) newer_bytes += extent.batch_bytes;
        // An extent with more offsets than bytes spans a gap, and none of its offsets counts.
        const std::uint64_t offsets = end.value - extent.base.value;
        if (offsets > extent.batch_bytes) skipped_offsets += offsets;
    }
    return {};
}

Offset remote_expired_end(const cluster::Topic& topic, const cluster::RemoteLog& log,
                          ExpiryTimes times) {
    Offset end = topic.log_start_offset();
    for (const auto& [base, extent] : log.extents) {
        const auto latest_ms = static_cast<std::int64_t>(extent.latest_ms);
        const auto uploaded_ms = static_cast<std::int64_t>(extent.uploaded_ms);
        // Records without a timestamp, or from the far future, are as old as their upload.
        const bool is_dated = latest_ms >= 0 && latest_ms <= uploaded_ms + kMaxPlausibleLeadMs;
        if (end >= topic.first().base ||
            (is_dated ? latest_ms : uploaded_ms) >= times.expired_before_ms)
            break;
        end = std::max(end, std::min(extent.end, topic.first().base));
    }
    return end;
}

}  // namespace walrus::broker
