// The part of Shard that changes a log to format 3 and keeps its topic catalog up to date.
#include <algorithm>

#include "walrus/wal/shard.h"

namespace walrus::wal {

void Shard::request_catalog() {
    if (has_catalog_) return;
    wants_catalog_ = true;
    // With threads, the next retention pass does it.  After a failure the caller repeats the
    // request.
    if (!threaded()) static_cast<void>(adopt_catalog());
}

Status Shard::adopt_catalog() {
    if (!wants_catalog_.exchange(false) || has_catalog_) return {};
    {
        const MutexLock lock(writer_->mutex());
        for (const auto& [id, topic] : table_.all()) {
            if (topic->log_start == Offset{}) continue;
            return Error{Errc::kUnsupported, config_.directory +
                                                 ": cannot use a topic catalog, because topic " +
                                                 topic->name + " was truncated"};
        }
    }
    Status allowed = config_.allow_catalog();
    if (!allowed) return allowed.error().code == Errc::kNoSpace ? Status{} : allowed;
    const MutexLock lock(writer_->mutex());
    has_catalog_ = true;
    return {};
}

Status Shard::check_no_catalog(std::string_view topic) const {
    if (!has_catalog_) return {};
    return Error{Errc::kUnsupported,
                 "topic " + std::string(topic) +
                     ": a WAL with a topic catalog has no cursors, marks, truncation or retention"};
}

Status Shard::for_each_topic(const std::function<Status(const TopicInfo&)>& visit) {
    std::vector<TopicInfo> slice;
    for (std::uint64_t from = 0;; from += kTopicsPerSlice) {
        slice.clear();
        {
            const MutexLock lock(writer_->mutex());
            if (from >= table_.next_id()) return {};
            table_.visit(from, from + kTopicsPerSlice,
                         [&](const TopicState& topic) { slice.push_back(info(topic)); });
        }
        for (const TopicInfo& topic : slice) WALRUS_RETURN_IF_ERROR(visit(topic));
    }
}

}  // namespace walrus::wal
