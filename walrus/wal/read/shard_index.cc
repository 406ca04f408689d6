#include "walrus/wal/read/shard_index.h"

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/wal/recovery/recovery.h"

namespace walrus::wal {

ShardIndex::ShardIndex(const Options& options, LogFiles& files, LogWriter& writer,
                       TopicTable& table, TopicCatalog& catalog)
    : options_(options),
      files_(files),
      writer_(writer),
      catalog_(catalog),
      index_cache_(options.index_cache_bytes),
      finder_(catalog, [this](std::uint64_t number) { return index_of(number); }),
      table_(table) {}

void ShardIndex::start(RecoveredLog& recovered, std::uint32_t file_epoch) {
    for (const auto& index : recovered.left)
        unstored_[index->number()] = std::make_shared<LeftFile>(index);
    file_epoch_ = file_epoch;
    builder_ = recovered.builder ? std::move(recovered.builder)
                                 : std::make_unique<IndexBuilder>(files_.last());
}

void ShardIndex::enter_next_file(std::uint64_t wall_ms) {
    const std::uint64_t number = builder_->number();
    std::optional<std::vector<IndexTopic>> topics;
    if (!table_.uses_catalog()) topics = table_.index_topics();
    // A reservation that is much too large fragments the heap, and one that is too small is copied.
    const std::size_t entries = align_up(builder_->entry_count() * 9 / 8, 256);
    auto closed = std::exchange(builder_, std::make_unique<IndexBuilder>(number + 1, entries));
    unstored_[number] =
        std::make_shared<LeftFile>(std::move(closed), std::move(topics), file_epoch_, wall_ms);
    file_epoch_ = writer_.staging().epoch();
}

Result<std::shared_ptr<const FileIndex>> ShardIndex::index_of(std::uint64_t number, bool cache) {
    std::shared_ptr<LeftFile> left;
    {
        const MutexLock lock(writer_.mutex());
        if (const auto it = unstored_.find(number); it != unstored_.end()) left = it->second;
    }
    if (left != nullptr) return left->index();
    if (std::shared_ptr<const FileIndex> cached = index_cache_.find(number)) return cached;

    const Result<std::shared_ptr<LogFile>> log_file = files_.open_file(number);
    if (!log_file) return log_file.error();
    const std::string path = env::join_path(files_.config().directory, index_file_name(number));
    env::OpenFlags flags;
    flags.read_only = true;
    std::string trouble = "absent";
    if (Result<std::unique_ptr<env::File>> file = options_.env->open(path, flags)) {
        const Result<std::uint64_t> size = (*file)->size();
        std::vector<std::byte> bytes(size ? *size : 0);
        const Result<std::size_t> got = (*file)->read_at(bytes, 0);
        if (got && *got == bytes.size()) {
            Result<std::shared_ptr<const FileIndex>> index =
                FileIndex::decode(bytes, number, (*log_file)->epoch);
            if (index) {
                if (cache) index_cache_.insert(*index);
                return index;
            }
            trouble = index.error().message;
        }
    }
    log(LogLevel::kInfo, "index of " + log_file_name(number) + ": " + trouble + ", rebuilding it");
    Result<std::shared_ptr<const FileIndex>> rebuilt =
        rebuild_index(files_, number, options_.clock->wall_ms());
    if (rebuilt) index_cache_.insert(*rebuilt);
    return rebuilt;
}

Volumes ShardIndex::closed_volumes() {
    Volumes left = *files_.volumes();
    const MutexLock lock(writer_.mutex());
    while (!left.empty() && left.back().last >= builder_->number()) left.pop_back();
    return left;
}

Result<std::size_t> ShardIndex::find_volume(std::span<const Volume> left, std::uint32_t topic_id,
                                            Offset offset) {
    std::size_t low = 0;
    std::size_t high = left.size();
    while (low < high) {
        const std::size_t middle = low + (high - low) / 2;
        const Result<std::shared_ptr<const FileIndex>> index = index_of(left[middle].number);
        if (!index) return index.error();
        const IndexTopic* topic = (*index)->find(topic_id);
        if (topic != nullptr && topic->end_offset > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

Status ShardIndex::locate(std::uint32_t topic_id, Offset offset, std::uint64_t bytes,
                          Stretches& out) {
    for (;;) {
        std::uint64_t current = 0;
        std::uint64_t listed_end = 0;  // The indexes before this file list all topics.
        std::vector<std::shared_ptr<LeftFile>> uncommitted;  // The newest file is first.
        {
            const MutexLock lock(writer_.mutex());
            const TopicPtr topic = table_.find(topic_id);
            if (topic == nullptr) return Error{Errc::kNotFound, "topic: was deleted"};
            if (builder_->locate(topic->chain, offset, bytes, out)) return {};
            current = builder_->number();
            listed_end = table_.uses_catalog() ? table_.catalog_from() : current;
            for (auto it = unstored_.rbegin(); it != unstored_.rend() && it->first >= listed_end;
                 ++it)
                uncommitted.push_back(it->second);
        }
        for (const std::shared_ptr<LeftFile>& file : uncommitted)
            if (file->index()->locate(topic_id, offset, bytes, out)) return {};
        const std::shared_ptr<const Volumes> volumes = files_.volumes();
        const Result<bool> located = locate_by_catalog(*volumes, topic_id, offset, bytes, out);
        if (!located && files_.volumes() != volumes) continue;
        if (!located) return located.error();
        if (*located) return {};
        const std::span<const Volume> left(
            volumes->begin(), std::ranges::lower_bound(*volumes, listed_end, {}, &Volume::last));
        const Result<std::size_t> found = find_volume(left, topic_id, offset);
        // A volume was deleted or rewritten meanwhile.
        if (!found && files_.volumes() != volumes) continue;
        if (!found) return found.error();
        if (*found < left.size()) {
            const auto index = index_of(left[*found].number);
            if (!index && files_.volumes() != volumes) continue;
            if (!index) return index.error();
            if ((*index)->locate(topic_id, offset, bytes, out)) return {};
            return Error{Errc::kOutOfRange,
                         "offset " + std::to_string(offset.value) + ": before the log start"};
        }
        const MutexLock lock(writer_.mutex());
        if (!table_.log_start(topic_id)) return Error{Errc::kNotFound, "topic: was deleted"};
        if (builder_->number() == current)
            return Error{Errc::kCorruption, "index: offset " + std::to_string(offset.value) +
                                                " of topic #" + std::to_string(topic_id) +
                                                " is in no file"};
    }
}

Status ShardIndex::locate_in_memory(std::uint32_t topic_id, Offset offset, std::uint64_t bytes,
                                    Stretches& out) {
    std::shared_ptr<LeftFile> left;
    std::uint64_t previous = 0;
    {
        const MutexLock lock(writer_.mutex());
        const TopicPtr topic = table_.find(topic_id);
        if (topic == nullptr) return Error{Errc::kNotFound, "topic: was deleted"};
        if (builder_->locate(topic->chain, offset, bytes, out)) return {};
        previous = builder_->number() - 1;
        if (const auto it = unstored_.find(previous); it != unstored_.end()) left = it->second;
    }
    const std::shared_ptr<const FileIndex> index =
        left != nullptr ? left->index() : index_cache_.find(previous);
    if (index != nullptr && index->locate(topic_id, offset, bytes, out)) return {};
    // The read cache may have older files.  A reader of such a file has loaded its index.
    constexpr std::uint64_t kRecentFiles = 16;
    for (std::uint64_t age = 1; age <= std::min(kRecentFiles, previous); ++age) {
        const std::shared_ptr<const FileIndex> older = index_cache_.find(previous - age);
        const IndexTopic* const topic = older == nullptr ? nullptr : older->find(topic_id);
        if (topic == nullptr) continue;
        if (topic->end_offset <= offset) break;
        if (older->locate(topic_id, offset, bytes, out)) return {};
    }
    return Error{Errc::kBusy, "index: the offset is in an earlier file"};
}

Result<bool> ShardIndex::locate_by_catalog(const Volumes& volumes, std::uint32_t topic_id,
                                           Offset offset, std::uint64_t bytes, Stretches& out) {
    const auto index = finder_.find(volumes, topic_id, offset);
    if (!index) return index.error();
    return *index != nullptr && (*index)->locate(topic_id, offset, bytes, out);
}

bool ShardIndex::is_needed_for_recovery(const Volume& volume) const {
    if (unstored_.contains(volume.number)) return true;
    // Until the catalog is stored, the last file that begins with the topic table has to stay.
    return table_.uses_catalog() && catalog_.empty() && volume.last + 1 >= table_.catalog_from();
}

std::optional<Offset> ShardIndex::log_start_of(std::uint32_t topic_id) {
    const MutexLock lock(writer_.mutex());
    return table_.log_start(topic_id);
}

bool ShardIndex::has_index_to_store() const {
    return !unstored_.empty() && !catalog_failed_ && writer_.state() &&
           writer_.written() >= files_.base(unstored_.begin()->first + 1);
}

void ShardIndex::store_index(const FileIndex& index) {
    const std::lock_guard storing(storing_mutex_);
    const std::vector<std::byte> bytes = index.encode();
    const std::string temporary = env::join_path(files_.config().directory, "index.tmp");
    env::OpenFlags flags;
    flags.create = true;
    Result<std::unique_ptr<env::File>> file = options_.env->open(temporary, flags);
    if (!file) return;
    Status stored = (*file)->truncate(0);
    if (stored) stored = (*file)->write_at(bytes, 0, env::Durability::kNone);
    file->reset();
    if (stored)
        stored = options_.env->rename(
            temporary, env::join_path(files_.config().directory, index_file_name(index.number())));
    if (!stored) log(LogLevel::kWarn, "index: " + stored.error().to_string());
}

void ShardIndex::store_closed_indexes(MutexLock& lock) {
    for (auto it = unstored_.begin(); it != unstored_.end();) {
        const std::uint64_t number = it->first;
        const std::shared_ptr<LeftFile> left = it->second;
        const Result<bool> durable = writer_.make_file_durable(lock, number);
        if (!durable || !*durable) return;
        lock.unlock();
        const std::shared_ptr<const FileIndex> index = left->index();
        Status committed;
        if (index->is_sparse()) {
            committed = commit_to_catalog(*index);
        } else {
            store_index(*index);
            index_cache_.insert(index);
        }
        lock.lock();
        if (!committed) {
            catalog_failed_ = true;
            if (committed.error().code == Errc::kNoSpace) return;
            log(LogLevel::kWarn,
                "cannot write the topic catalog, so recent WAL files are kept until it can be "
                "written: " +
                    committed.error().to_string());
            return;
        }
        unstored_.erase(number);
        it = unstored_.upper_bound(number);
    }
}

Status ShardIndex::commit_to_catalog(const FileIndex& index) {
    const std::lock_guard one_at_a_time(committing_mutex_);
    const std::uint64_t number = index.number();
    if (catalog_.next_file() > number) return {};
    std::shared_ptr<const TopicChanges> changes;
    {
        const MutexLock lock(writer_.mutex());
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
        const MutexLock lock(writer_.mutex());
        table_.forget_deleted(left.first(count));
        left = left.subspan(count);
    }
    for (std::optional<std::uint32_t> next = 0; next;) {
        const MutexLock lock(writer_.mutex());
        next = table_.evict(number, *next, kTopicsPerSlice);
    }
    const MutexLock lock(writer_.mutex());
    table_.forget_changes(number);
    return {};
}

}  // namespace walrus::wal
