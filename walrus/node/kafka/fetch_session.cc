#include "walrus/node/kafka/fetch_session.h"

#include <algorithm>

namespace walrus::node::kafka {

using namespace protocol::kafka;

void FetchSession::stop_watching(Known& known) {
    const broker::WatchId watch = std::exchange(known.watch, 0);
    if (watch == 0) return;
    if (const auto partition = known.watched.lock()) partition->unwatch(watch);
}

void FetchSession::close() {
    for (auto& [key, known] : known_) stop_watching(known);
    active_.clear();
    woken_.clear();
    known_.clear();
    memory_.resize(0);
    next_epoch_ = 0;
}

bool FetchSession::update(const FetchRequest& request, std::size_t max_partitions) {
    constexpr std::size_t kLongestName = 249;
    // A partition's entry, and its state while a fetch of the session runs.
    constexpr std::uint64_t kPartitionBytes = 512;
    const auto is_too_long = [](const auto& topic) { return topic.name.size() > kLongestName; };
    if (std::ranges::any_of(request.topics, is_too_long) ||
        std::ranges::any_of(request.forgotten_topics, is_too_long))
        return false;
    for (const FetchTopic& topic : request.topics)
        for (const FetchPartition& asked : topic.partitions) {
            Entry& entry =
                *known_.try_emplace(key_of(topic, asked.index), Known{asked, ++last_rank_}).first;
            entry.second.asked = asked;
            stop_watching(entry.second);
            active_.try_emplace(entry.second.rank, &entry);
        }
    for (const FetchForgottenTopic& topic : request.forgotten_topics)
        for (const std::int32_t index : topic.partitions) {
            const auto entry = known_.find(key_of(topic, index));
            if (entry == known_.end()) continue;
            stop_watching(entry->second);
            active_.erase(entry->second.rank);
            known_.erase(entry);
        }
    next_epoch_ = next_epoch_ % INT32_MAX + 1;
    const std::uint64_t bytes = known_.size() * kPartitionBytes;
    if (bytes > memory_.bytes() && !budget_.has_space(memory_.kind())) return false;
    memory_.resize(bytes);
    return known_.size() <= max_partitions;
}

ErrorCode FetchSession::complete(FetchRequest& request, std::size_t max_partitions,
                                 std::function<void()> on_woken) {
    ++request_count_;
    on_woken_ = std::move(on_woken);
    active_.merge(woken_);
    // A full request asks for a new session (0) or none (-1).
    if (request.session_epoch <= 0) {
        close();
        if (request.session_epoch < 0) return ErrorCode::kNone;
        last_id_ = last_id_ % INT32_MAX + 1;
        if (!update(request, max_partitions)) close();
        return ErrorCode::kNone;
    }
    const bool is_known = id() != 0 && request.session_id == id();
    const bool is_next =
        is_known && request.session_epoch == next_epoch_ && update(request, max_partitions);
    request.topics.clear();
    if (!is_next) {
        close();
        return is_known ? ErrorCode::kInvalidFetchSessionEpoch : ErrorCode::kFetchSessionIdNotFound;
    }
    request.topics = to_topics(active_);
    return ErrorCode::kNone;
}

FetchSession::Topics FetchSession::to_topics(const EntriesByRank& entries) {
    Topics topics;
    for (const auto& [rank, entry] : entries) {
        const auto& [index, uuid, name] = entry->first;
        if (topics.empty() || topics.back().id != uuid || topics.back().name != name)
            topics.push_back({.name = name, .id = uuid});
        topics.back().partitions.push_back(entry->second.asked);
    }
    return topics;
}

FetchSession::Topics FetchSession::take_woken() {
    Topics topics = to_topics(woken_);
    active_.merge(woken_);
    return topics;
}

void FetchSession::recheck_idle_partitions(std::uint64_t now_ms) {
    constexpr std::uint64_t kRecheckMs = 2'000;
    if (now_ms < next_recheck_ms_) return;
    next_recheck_ms_ = now_ms + kRecheckMs;
    for (Entry& entry : known_) {
        if (entry.second.watch != 0) active_.emplace(entry.second.rank, &entry);
        stop_watching(entry.second);
    }
}

void FetchSession::wake(Entry& entry) {
    entry.second.watch = 0;
    woken_.emplace(entry.second.rank, &entry);
    // The call can send a response, after which the next request replaces on_woken_.
    const std::function<void()> on_woken = on_woken_;
    on_woken();
}

bool FetchSession::record_result(const FetchTopic& topic, const FetchPart& part,
                                 broker::Partition* at_end) {
    const auto found = known_.find(key_of(topic, part.index));
    if (found == known_.end()) return true;
    Known& known = found->second;
    const std::array now = {part.log_start_offset,
                            part.last_stable_offset.value_or(part.high_watermark),
                            part.high_watermark};
    const bool has_moved = std::exchange(known.reported, now) != now;
    if (part.size_bytes > 0) {
        if (auto node = active_.extract(known.rank)) {
            node.key() = known.rank = ++last_rank_;
            active_.insert(active_.end(), std::move(node));
        }
    } else if (at_end != nullptr && active_.erase(known.rank) > 0) {
        known.watched = at_end->weak_from_this();
        known.watch = at_end->watch_changes(Offset{static_cast<std::uint64_t>(part.high_watermark)},
                                            [this, &entry = *found] { wake(entry); });
    }
    return has_moved || part.size_bytes > 0 || part.error != ErrorCode::kNone ||
           part.preferred_replica >= 0;
}

}  // namespace walrus::node::kafka
