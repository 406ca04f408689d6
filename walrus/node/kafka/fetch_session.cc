#include "walrus/node/kafka/fetch_session.h"

#include <algorithm>

namespace walrus::node::kafka {

using namespace protocol::kafka;

void FetchSession::close() {
    known_.clear();
    memory_.resize(0);
    next_epoch_ = 0;
}

// False: it is more than a session may hold.
bool FetchSession::update(const FetchRequest& request, std::size_t most_partitions) {
    constexpr std::size_t kLongestName = 249;
    // A partition's entry, and its state while a fetch of the session runs.
    constexpr std::uint64_t kPartitionBytes = 512;
    const auto is_too_long = [](const auto& topic) { return topic.name.size() > kLongestName; };
    if (std::ranges::any_of(request.topics, is_too_long) ||
        std::ranges::any_of(request.forgotten_topics, is_too_long))
        return false;
    for (const FetchTopic& topic : request.topics)
        for (const FetchPartition& asked : topic.partitions)
            known_.try_emplace(key_of(topic, asked.index), Known{asked, ++turns_})
                .first->second.asked = asked;
    for (const FetchForgottenTopic& topic : request.forgotten_topics)
        for (const std::int32_t index : topic.partitions) known_.erase(key_of(topic, index));
    next_epoch_ = next_epoch_ % INT32_MAX + 1;
    const std::uint64_t bytes = known_.size() * kPartitionBytes;
    if (bytes > memory_.bytes() && !budget_.has_space(memory_.kind())) return false;
    memory_.resize(bytes);
    return known_.size() <= most_partitions;
}

ErrorCode FetchSession::complete(FetchRequest& request, std::size_t most_partitions) {
    // It names all, and wants a new session (0) or none (-1).
    if (request.session_epoch <= 0) {
        close();
        if (request.session_epoch < 0) return ErrorCode::kNone;
        last_id_ = last_id_ % INT32_MAX + 1;
        if (!update(request, most_partitions)) close();
        return ErrorCode::kNone;
    }
    const bool is_known = id() != 0 && request.session_id == id();
    const bool is_next =
        is_known && request.session_epoch == next_epoch_ && update(request, most_partitions);
    request.topics.clear();
    if (!is_next) {
        close();
        return is_known ? ErrorCode::kInvalidFetchSessionEpoch : ErrorCode::kFetchSessionIdNotFound;
    }
    std::vector<const std::pair<const Key, Known>*> order;
    for (const auto& entry : known_) order.push_back(&entry);
    std::ranges::sort(order, {}, [](const auto* entry) { return entry->second.turn; });
    for (const auto* entry : order) {
        const auto& [uuid, name, index] = entry->first;
        if (request.topics.empty() || request.topics.back().id != uuid ||
            request.topics.back().name != name)
            request.topics.push_back({.name = name, .id = uuid});
        request.topics.back().partitions.push_back(entry->second.asked);
    }
    return ErrorCode::kNone;
}

bool FetchSession::is_news(const FetchTopic& topic, const FetchPart& part) {
    const auto found = known_.find(key_of(topic, part.index));
    if (found == known_.end()) return true;
    if (part.size_bytes > 0) found->second.turn = ++turns_;
    const std::array now = {part.log_start_offset,
                            part.last_stable_offset.value_or(part.high_watermark),
                            part.high_watermark};
    const bool has_moved = std::exchange(found->second.told, now) != now;
    return has_moved || part.size_bytes > 0 || part.error != ErrorCode::kNone;
}

}  // namespace walrus::node::kafka
