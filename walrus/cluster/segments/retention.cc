#include "walrus/cluster/segments/retention.h"

#include <algorithm>
#include <optional>

namespace walrus::cluster {
namespace {

// Longer than clients send a batch again.
constexpr std::uint64_t kProducersMs = 600'000;

// A cursor at no record may begin anywhere again.
std::optional<Offset> slowest_cursor(const Topic& topic) {
    if (topic.cursors.empty()) return {};
    Offset slowest{~std::uint64_t{0}};
    for (const auto& [consumer, cursor] : topic.cursors)
        slowest = std::min(slowest, cursor.names_record() ? cursor.offset : Offset{});
    return slowest;
}

// Returns true if the topic's cleanup.policy lacks "delete".  Such a topic keeps every key.
bool is_compact_only(const TopicConfig& config) {
    const auto policy = config.settings.find("cleanup.policy");
    return policy != config.settings.end() && policy->second.find("delete") == std::string::npos;
}

}  // namespace

SegmentNumber first_kept_segment(const Topic& topic, std::uint64_t now_ms) {
    const Retention& keep = topic.config.retention;
    std::uint64_t bytes = 0;
    std::uint64_t records = 0;
    for (const auto& [number, segment] : topic.segments) {
        bytes += segment.bytes;
        records += segment.length;
    }
    const std::optional<Offset> read_up_to =
        keep.reclaim_read && !is_compact_only(topic.config) ? slowest_cursor(topic) : std::nullopt;
    for (const auto& [number, segment] : topic.segments) {
        const bool last = number == topic.last().number;
        if (last || segment.state != SegmentState::kSealed) return number;
        // What stays without this segment must still fill the limit.
        const bool too_big = keep.max_bytes != 0 && bytes - segment.bytes >= keep.max_bytes;
        const bool too_many = keep.max_records != 0 && records - segment.length >= keep.max_records;
        const bool too_old = keep.max_age_ms != 0 && now_ms >= segment.sealed_ms &&
                             now_ms - segment.sealed_ms > keep.max_age_ms;
        const bool read = read_up_to && segment.end() <= *read_up_to;
        const bool deleted = segment.end() <= topic.log_start_offset();
        // The last one with records tells the next leader of the producers.
        const bool compacted =
            topic.compacted.companion != 0 && segment.end() <= topic.compacted.end &&
            (records > segment.length || now_ms > segment.sealed_ms + kProducersMs);
        if (!too_big && !too_many && !too_old && !read && !deleted && !compacted) return number;
        bytes -= segment.bytes;
        records -= segment.length;
    }
    return topic.last().number;
}

}  // namespace walrus::cluster
