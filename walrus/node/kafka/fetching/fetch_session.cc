#include "walrus/node/kafka/fetching/fetch_session.h"

#include <algorithm>

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

constexpr std::size_t kLongestTopicName = 249;
// A partition's entry and its watch.
constexpr std::uint64_t kPartitionBytes = 512;
// A client without a session omits a partition while it has enough records of it.  So a partition
// that a request does not name stays known, unless there are many such partitions.
constexpr std::size_t kSparePartitions = 64;

}  // namespace

ErrorCode FetchSession::begin_fetch(const FetchRequest& request, bool names_topics_by_id,
                                    std::size_t max_partitions) {
    if (std::exchange(names_topics_by_id_, names_topics_by_id) != names_topics_by_id) close();
    // A full request asks for a new session (0) or none (-1).
    if (request.session_epoch < 0) {
        if (id() != 0) close();
        add_partitions(request);
        return ErrorCode::kNone;
    }
    if (request.session_epoch == 0) {
        close();
        last_id_ = last_id_ % INT32_MAX + 1;
        if (!update(request, max_partitions)) next_epoch_ = 0;
        return ErrorCode::kNone;
    }
    if (id() == 0 || request.session_id != id()) return ErrorCode::kFetchSessionIdNotFound;
    // As in Kafka, a session survives a wrong epoch, and ends with its last partition.
    if (request.session_epoch != next_epoch_) return ErrorCode::kInvalidFetchSessionEpoch;
    const bool is_updated = update(request, max_partitions);
    if (!is_updated || tickets_.empty()) close();
    if (!is_updated) return ErrorCode::kInvalidFetchSessionEpoch;
    if (!std::ranges::is_sorted(listed_, {}, &FetchEntry::rank))
        std::ranges::sort(listed_, {}, &FetchEntry::rank);
    return ErrorCode::kNone;
}

void FetchSession::list(FetchEntry& entry) {
    if (!std::exchange(entry.is_listed, true)) listed_.push_back(&entry);
}

void FetchSession::add_partitions(const FetchRequest& request) {
    for (const FetchTopic& named : request.topics) {
        if (named.partitions.empty()) continue;
        const std::string_view key = key_of(named);
        has_long_name_ = has_long_name_ || key.size() > kLongestTopicName;
        auto topic = topics_.find(key);
        if (topic == topics_.end())
            topic = topics_.emplace(key, Topic{{.name = named.name, .id = named.id}, {}}).first;
        for (const FetchPartition& asked : named.partitions) {
            FetchEntry& entry = topic->second.entries[asked.index];
            if (entry.ticket == 0) {
                entry.topic = &topic->second.identity;
                entry.ticket = tickets_.add(&entry);
                entry.rank = ++last_rank_;
            }
            if (asked.current_leader_epoch != entry.asked.current_leader_epoch)
                entry.has_changed = true;
            entry.asked = asked;
            list(entry);
        }
    }
}

void FetchSession::retire(const FetchEntry& entry) {
    tickets_.take(entry.ticket);
    if (entry.watching_loop) unwatch_(entry);
}

void FetchSession::forget(const std::vector<FetchForgottenTopic>& topics) {
    if (topics.empty()) return;
    std::vector<std::uint64_t> listed_tickets;
    listed_tickets.reserve(listed_.size());
    for (const FetchEntry* const entry : listed_) listed_tickets.push_back(entry->ticket);
    for (const FetchForgottenTopic& named : topics) {
        const auto topic = topics_.find(key_of(named));
        if (topic == topics_.end()) continue;
        for (const std::int32_t index : named.partitions)
            if (const auto removed = topic->second.entries.extract(index)) retire(removed.mapped());
        if (topic->second.entries.empty()) topics_.erase(topic);
    }
    listed_.clear();
    for (const std::uint64_t ticket : listed_tickets)
        if (FetchEntry* const entry = find(ticket)) listed_.push_back(entry);
}

bool FetchSession::update(const FetchRequest& request, std::size_t max_partitions) {
    add_partitions(request);
    forget(request.forgotten_topics);
    next_epoch_ = next_epoch_ % INT32_MAX + 1;
    const std::uint64_t bytes = tickets_.size() * kPartitionBytes;
    if (bytes > memory_.bytes() && !budget_.has_space(memory_.kind())) return false;
    memory_.resize(bytes);
    return !has_long_name_ && tickets_.size() <= max_partitions;
}

FetchEntry* FetchSession::find(std::uint64_t ticket) {
    FetchEntry* const* const found = tickets_.find(ticket);
    return found == nullptr ? nullptr : *found;
}

bool FetchSession::note_change(FetchEntry& entry) {
    entry.has_changed = true;
    if (id() != 0) list(entry);
    return entry.is_listed;
}

void FetchSession::note_all_changed() {
    for (auto& [key, topic] : topics_)
        for (auto& [index, entry] : topic.entries) note_change(entry);
}

bool FetchSession::record_result(FetchEntry& entry) {
    if (id() == 0) return true;
    const FetchPart& part = entry.found;
    const std::array now = {part.log_start_offset,
                            part.last_stable_offset.value_or(part.high_watermark),
                            part.high_watermark};
    const bool has_moved = std::exchange(entry.reported, now) != now;
    if (part.size_bytes > 0) entry.rank = ++last_rank_;
    return has_moved || part.size_bytes > 0 || part.error != ErrorCode::kNone ||
           part.preferred_replica >= 0;
}

void FetchSession::end_fetch() {
    const bool has_session = id() != 0;
    if (!has_session) {
        if (tickets_.size() > 2 * listed_.size() + kSparePartitions) drop_unlisted();
        // The entries only save time here, so they must leave memory for real sessions.
        const std::uint64_t bytes = tickets_.size() * kPartitionBytes;
        if (has_long_name_ ||
            (bytes > memory_.bytes() && !budget_.is_plentiful(memory_.kind(), bytes)))
            return close();
        memory_.resize(bytes);
    }
    for (FetchEntry* const entry : listed_) entry->is_listed = has_session && !entry->is_idle();
    std::erase_if(listed_, [](const FetchEntry* entry) { return !entry->is_listed; });
}

void FetchSession::drop_unlisted() {
    for (auto topic = topics_.begin(); topic != topics_.end();) {
        auto& entries = topic->second.entries;
        for (auto at = entries.begin(); at != entries.end();) {
            if (!at->second.is_listed) retire(at->second);
            at = at->second.is_listed ? std::next(at) : entries.erase(at);
        }
        topic = entries.empty() ? topics_.erase(topic) : std::next(topic);
    }
}

// The ticket table stays, because a change that is still on its way must not match a new entry.
void FetchSession::close() {
    for (FetchEntry* const entry : listed_) entry->is_listed = false;
    listed_ = std::vector<FetchEntry*>();
    drop_unlisted();
    memory_.resize(0);
    has_long_name_ = false;
    next_epoch_ = 0;
}

}  // namespace walrus::node::kafka
