// What a shard does for its keeper.
#include "walrus/base/log.h"
#include "walrus/wal/shard.h"

namespace walrus::wal {

Result<std::uint64_t> Shard::try_retention() {
    free_idle_read_buffers();
    const std::unique_lock one_pass(retention_mutex_, std::try_to_lock);
    return one_pass ? retention_pass() : std::uint64_t{0};
}

Result<bool> Shard::try_sorting(bool space_only) {
    const std::unique_lock one_pass(retention_mutex_, std::try_to_lock);
    return one_pass ? sort_some(space_only) : false;
}

bool Shard::has_index_to_store() {
    return !left_.empty() && !catalog_failed_ && writer_->state() &&
           writer_->written() >= files_->base(left_.begin()->first + 1);
}

// Best effort: an index that is not there is made again by scanning its file.
void Shard::store_index(const FileIndex& index) {
    const std::lock_guard storing(storing_mutex_);
    const std::vector<std::byte> bytes = index.encode();
    const std::string temporary = env::join_path(config_.directory, "index.tmp");
    env::OpenFlags flags;
    flags.create = true;
    Result<std::unique_ptr<env::File>> file = options_.env->open(temporary, flags);
    if (!file) return;
    Status stored = (*file)->truncate(0);
    if (stored) stored = (*file)->write_at(bytes, 0, env::Durability::kNone);
    file->reset();
    if (stored)
        stored = options_.env->rename(
            temporary, env::join_path(config_.directory, index_file_name(index.number())));
    if (!stored) log(LogLevel::kWarn, "index: " + stored.error().to_string());
}

void Shard::store_left_indexes(MutexLock& lock) {
    for (auto it = left_.begin(); it != left_.end();) {
        const std::uint64_t number = it->first;
        const std::shared_ptr<LeftFile> left = it->second;
        const Result<bool> durable = writer_->make_file_durable(lock, number);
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
        left_.erase(number);
        it = left_.upper_bound(number);
    }
}

}  // namespace walrus::wal
