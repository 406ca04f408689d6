#include "walrus/cluster/segments/retention.h"

#include <algorithm>
#include <limits>
#include <optional>

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/slowest_cursor.h"
#include "walrus/cluster/metadata/topics/partition_config.h"

namespace walrus::cluster {
namespace {

// Longer than clients send a batch again.
constexpr std::uint64_t kProducersMs = 600'000;

// Returns true if the topic's cleanup.policy lacks "delete".  Such a topic keeps every key.
bool is_compact_only(const TopicConfig& config) {
    return stored_value(config, "cleanup.policy").value_or("delete").find("delete") ==
           std::string_view::npos;
}

}  // namespace

std::uint64_t sealed_no_later_than_ms(const Topic& topic, const Segment& segment) {
    if (segment.sealed_ms != 0) return segment.sealed_ms;
    for (auto at = topic.segments.upper_bound(segment.number); at != topic.segments.end(); ++at) {
        if (at->second.opened_ms != 0) return at->second.opened_ms;
        if (at->second.sealed_ms != 0) return at->second.sealed_ms;
    }
    return UINT64_MAX;
}

SegmentNumber first_kept_segment(const Topic& topic, std::uint64_t now_ms) {
    std::size_t budget = std::numeric_limits<std::size_t>::max();
    return RetentionScan().advance(topic, now_ms, budget).value_or(topic.first().number);
}

bool RetentionScan::measure(const Topic& topic, std::size_t& budget) {
    const Retention& keep = topic.config.retention;
    const bool has_size_limit = keep.max_bytes != 0 || keep.max_records != 0;
    if (!has_size_limit && topic.compacted.companion == 0) return true;
    auto at = topic.segments.lower_bound(measured_from_);
    while (at != topic.segments.begin() && (has_size_limit || last_with_records_ == 0)) {
        // What stays without the older segments must still fill the limit.
        if ((keep.max_bytes != 0 && bytes_ >= keep.max_bytes) ||
            (keep.max_records != 0 && records_ >= keep.max_records)) {
            first_kept_ = measured_from_;
            break;
        }
        if (budget == 0) return false;
        --budget;
        const Segment& segment = (--at)->second;
        measured_from_ = segment.number;
        bytes_ += segment.bytes;
        records_ += segment.length;
        if (segment.length > 0) last_with_records_ = std::max(last_with_records_, segment.number);
    }
    return true;
}

std::optional<SegmentNumber> RetentionScan::advance(const Topic& topic, std::uint64_t now_ms,
                                                    std::size_t& budget,
                                                    std::optional<Offset> share_start) {
    if (topic_ != topic.id || config_version_ != topic.version || measured_from_ == 0) {
        *this = {};
        topic_ = topic.id;
        config_version_ = topic.version;
        measured_from_ = topic.last().number + 1;
    }
    is_measured_ = is_measured_ || measure(topic, budget);
    if (!is_measured_ || budget == 0) return {};
    const Retention& keep = topic.config.retention;
    const std::optional<Offset> read_up_to = keep.reclaim_read && !is_compact_only(topic.config)
                                                 ? slowest_cursor(topic, share_start)
                                                 : std::nullopt;
    const std::uint64_t start_ms =
        leading_number(stored_value(topic.config, kRetentionStartConfig).value_or(""));
    for (auto at = topic.segments.lower_bound(first_kept_); at != topic.segments.end(); ++at) {
        const auto& [number, segment] = *at;
        first_kept_ = number;
        if (budget == 0) return {};
        --budget;
        if (number == topic.last().number || segment.state != SegmentState::kSealed) break;
        const std::uint64_t sealed_ms = sealed_no_later_than_ms(topic, segment);
        const std::uint64_t aged_ms = now_ms - std::min(now_ms, std::max(sealed_ms, start_ms));
        const bool too_old = keep.max_age_ms != 0 && aged_ms > keep.max_age_ms;
        const bool read = read_up_to && segment.end() <= *read_up_to;
        const bool deleted = segment.end() <= topic.log_start_offset();
        // The last one with records tells the next leader of the producers.
        const bool compacted =
            topic.compacted.companion != 0 && segment.end() <= topic.compacted.end &&
            (number < last_with_records_ || now_ms - std::min(now_ms, sealed_ms) > kProducersMs);
        if (!too_old && !read && !deleted && !compacted) break;
        if (!too_old && !deleted && !compacted) read_end_ = segment.end();
    }
    measured_from_ = 0;
    return first_kept_;
}

}  // namespace walrus::cluster
