#include "walrus/node/kafka/fetching/fetch_session.h"

#include <algorithm>

namespace walrus::node::kafka {

using namespace protocol::kafka;

void FetchSession::stop_watching(Entry& known) {
    const broker::WatchId watch = std::exchange(known.watch, 0);
    if (watch == 0) return;
    if (const auto partition = known.watched.lock()) partition->unwatch(watch);
}

std::uint64_t FetchSession::number_of(const Key& key) {
    const auto& [index, uuid, name] = key;
    const std::string_view topic = name.empty() ? as_text(Bytes(uuid)) : name;
    return std::hash<std::string_view>{}(topic) + static_cast<std::uint32_t>(index);
}

void FetchSession::activate(Entry& entry) {
    stop_watching(entry);
    if (!std::exchange(entry.is_active, true)) ++active_count_;
    if (!std::exchange(entry.is_listed, true)) listed_.push_back(&entry);
}

void FetchSession::prune_list() {
    for (Entry* const entry : listed_) entry->is_listed = entry->is_active;
    std::erase_if(listed_, [](const Entry* entry) { return !entry->is_listed; });
}

void FetchSession::forget(const std::vector<FetchForgottenTopic>& topics) {
    std::vector<Key> forgotten;
    for (const FetchForgottenTopic& topic : topics)
        for (const std::int32_t index : topic.partitions) {
            Entry* const entry = find(key_of(topic, index));
            if (entry == nullptr) continue;
            stop_watching(*entry);
            if (std::exchange(entry->is_active, false)) --active_count_;
            forgotten.push_back(*entry->key);
        }
    prune_list();
    for (const Key& key : forgotten) {
        recent_.forget(number_of(key));
        known_.erase(key);
    }
}

void FetchSession::close() {
    for (auto& [key, known] : known_) stop_watching(known);
    listed_.clear();
    active_count_ = 0;
    recent_ = {};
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
            Key key = key_of(topic, asked.index);
            Entry* entry = find(key);
            if (entry == nullptr) {
                const auto added = known_.emplace(std::move(key), Entry{asked, ++last_rank_}).first;
                entry = &added->second;
                entry->key = &added->first;
            }
            entry->asked = asked;
            activate(*entry);
        }
    forget(request.forgotten_topics);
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
    for (Entry* const entry : woken_) activate(*entry);
    woken_.clear();
    // A full request asks for a new session (0) or none (-1).
    if (request.session_epoch <= 0) {
        close();
        if (request.session_epoch < 0) return ErrorCode::kNone;
        last_id_ = last_id_ % INT32_MAX + 1;
        if (!update(request, max_partitions)) close();
        return ErrorCode::kNone;
    }
    const bool is_known = id() != 0 && request.session_id == id();
    const bool is_next = is_known && request.session_epoch == next_epoch_;
    const bool is_updated = is_next && update(request, max_partitions);
    request.topics.clear();
    // As in Kafka, a session survives a wrong epoch, and ends with its last partition.
    if (is_next && (!is_updated || known_.empty())) close();
    if (!is_updated)
        return is_known ? ErrorCode::kInvalidFetchSessionEpoch : ErrorCode::kFetchSessionIdNotFound;
    request.topics = to_topics(listed_);
    return ErrorCode::kNone;
}

FetchSession::Topics FetchSession::to_topics(Entries& entries) {
    const auto rank = [](const Entry* entry) { return entry->rank; };
    if (!std::ranges::is_sorted(entries, {}, rank)) std::ranges::stable_sort(entries, {}, rank);
    Topics topics;
    for (const Entry* const entry : entries) {
        const auto& [index, uuid, name] = *entry->key;
        if (topics.empty() || topics.back().id != uuid || topics.back().name != name)
            topics.push_back({.name = name, .id = uuid});
        topics.back().partitions.push_back(entry->asked);
    }
    return topics;
}

FetchSession::Topics FetchSession::take_woken() {
    Topics topics = to_topics(woken_);
    for (Entry* const entry : woken_) activate(*entry);
    woken_.clear();
    return topics;
}

void FetchSession::recheck_idle_partitions(std::uint64_t now_ms) {
    constexpr std::uint64_t kRecheckMs = 2'000;
    if (request_count_ == 0) first_fetch_ms_ = now_ms;
    if (now_ms < next_recheck_ms_) return;
    next_recheck_ms_ = now_ms + kRecheckMs;
    for (auto& [key, entry] : known_)
        if (entry.watch != 0) activate(entry);
}

void FetchSession::wake(Entry& entry) {
    entry.watch = 0;
    woken_.push_back(&entry);
    // The call can send a response, after which the next request replaces on_woken_.
    const std::function<void()> on_woken = on_woken_;
    on_woken();
}

bool FetchSession::record_result(const FetchTopic& topic, const FetchPart& part,
                                 broker::Partition* at_end) {
    Entry* const found = find(key_of(topic, part.index));
    if (found == nullptr) return true;
    Entry& known = *found;
    const std::array now = {part.log_start_offset,
                            part.last_stable_offset.value_or(part.high_watermark),
                            part.high_watermark};
    const bool has_moved = std::exchange(known.reported, now) != now;
    if (part.size_bytes > 0) {
        if (known.is_active) known.rank = ++last_rank_;
    } else if (at_end != nullptr && std::exchange(known.is_active, false)) {
        --active_count_;
        known.watched = at_end->weak_from_this();
        known.watch = at_end->watch_changes(Offset{static_cast<std::uint64_t>(part.high_watermark)},
                                            [this, &entry = *found] { wake(entry); });
    }
    return has_moved || part.size_bytes > 0 || part.error != ErrorCode::kNone ||
           part.preferred_replica >= 0;
}

}  // namespace walrus::node::kafka
