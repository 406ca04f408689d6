// The part of Shard that changes a log to format 3 and keeps its topic catalog up to date.
#include <algorithm>

#include "walrus/wal/shard.h"

namespace walrus::wal {
namespace {

// The shard's lock is released after this many topics.
constexpr std::size_t kTopicsPerSlice = 1024;

}  // namespace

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

Status Shard::commit_to_catalog(const FileIndex& index) {
    const std::lock_guard one_at_a_time(committing_mutex_);
    const std::uint64_t number = index.number();
    if (catalog_.next_file() > number) return {};
    std::shared_ptr<const TopicChanges> changes;
    {
        const MutexLock lock(writer_->mutex());
        changes = table_.changes_in(number);
    }
    const auto linked = index.with_links([&](std::uint32_t id) -> std::uint64_t {
        const std::optional<CatalogTopic> topic = catalog_.find(id);
        return topic && topic->log_end > Offset{} ? number - topic->last_file : 0;
    });
    store_index(*linked);
    WALRUS_RETURN_IF_ERROR(catalog_.commit(index, *changes));
    // Readers at the tail need the latest index.  The others are cached only when they are read.
    index_cache_.insert(linked);
    index_cache_.erase(number - 1);

    for (std::span<const std::uint32_t> left = changes->deleted; !left.empty();) {
        const std::size_t count = std::min(left.size(), kTopicsPerSlice);
        const MutexLock lock(writer_->mutex());
        table_.forget_deleted(left.first(count));
        left = left.subspan(count);
    }
    for (std::optional<std::uint32_t> next = 0; next;) {
        const MutexLock lock(writer_->mutex());
        next = table_.evict(number, *next, kTopicsPerSlice);
    }
    const MutexLock lock(writer_->mutex());
    table_.forget_changes(number);
    return {};
}

bool Shard::is_needed_for_recovery(const Volume& volume) const {
    if (left_.contains(volume.number)) return true;
    // Until the catalog is stored, the last file that begins with the topic table has to stay.
    return table_.uses_catalog() && catalog_.empty() && volume.last + 1 >= table_.catalog_from();
}

Result<bool> Shard::locate_by_catalog(const Volumes& volumes, std::uint32_t topic_id, Offset offset,
                                      std::uint64_t bytes, Stretches& out) {
    const auto index = finder_.find(volumes, topic_id, offset);
    if (!index) return index.error();
    return *index != nullptr && (*index)->locate(topic_id, offset, bytes, out);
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
