#include "walrus/wal/read_cache.h"

#include <algorithm>
#include <utility>

#include "walrus/env/chunk_arena.h"
#include "walrus/wal/read/cached_chunk.h"

namespace walrus::wal {
namespace {

// Without this protection, a cache that is too small would evict chunks before their use, and the
// disk would read them again and again.
constexpr std::uint64_t kUnreadProtectionNs = 2'000'000'000;
// Consumers that lag by more than this are no better off than those that read a backlog.
constexpr std::uint64_t kWrittenStaleNs = 3'000'000'000;
// Evicting a chunk frees no memory while a reader uses it, so a few are tried.
constexpr int kEvictionAttempts = 4;

}  // namespace

ReadCache::ReadCache(std::uint64_t max_bytes, Clock& clock)
    : clock_(clock), arena_(std::make_shared<env::ChunkArena>(max_bytes, clock)) {}

void ReadCache::set_limit_bytes(std::uint64_t bytes) {
    arena_->set_limit_bytes(bytes);
    arena_->trim();
    while (arena_->resident_bytes() > bytes && evict_one(UINT64_MAX)) arena_->trim();
}

ReadCacheStats ReadCache::stats() const {
    const std::lock_guard lock(mutex_);
    return {.limit_bytes = arena_->limit_bytes(),
            .resident_bytes = arena_->resident_bytes(),
            .cached_bytes = entries_.size() * env::ChunkArena::kSlotBytes,
            .disk_read_bytes = disk_read_bytes_};
}

Bytes ReadCache::addresses() const {
    return arena_->addresses();
}

ReadCache::Chunk ReadCache::find(const Key& key, std::uint64_t length) {
    const std::lock_guard lock(mutex_);
    const auto found = entries_.find(key);
    if (found == entries_.end()) return nullptr;
    Entry& entry = found->second;
    std::list<Key>& recent = recent_[entry.origin];
    recent.splice(recent.end(), recent, entry.place);
    entry.unread_bytes -= std::min(entry.unread_bytes, length);
    entry.used_ns = clock_.monotonic_ns();
    static_cast<CachedChunk&>(*entry.chunk).expire(entry.used_ns);
    return entry.chunk;
}

bool ReadCache::contains(const Key& key) const {
    const std::lock_guard lock(mutex_);
    return entries_.contains(key);
}

ReadCache::Chunk ReadCache::allocate(Origin origin) {
    std::byte* slot = arena_->reuse();
    if (slot == nullptr) slot = arena_->grow(origin == kRead);
    // Throttled growth must not cost readers a chunk that they have fetched from the disk.
    const bool is_below_limit = arena_->resident_bytes() < arena_->limit_bytes();
    for (int i = 0; slot == nullptr && i < kEvictionAttempts; ++i) {
        if (!evict_one(clock_.monotonic_ns(), is_below_limit)) break;
        slot = arena_->reuse();
    }
    if (slot == nullptr) return nullptr;
    return {new CachedChunk(slot), [arena = arena_](CachedChunk* chunk) {
                arena->release(chunk->data());
                delete chunk;
            }};
}

void ReadCache::insert(const Key& key, Chunk chunk, Origin origin, std::uint64_t unread_bytes) {
    const std::lock_guard lock(mutex_);
    const auto [entry, is_new] = entries_.try_emplace(key);
    if (!is_new) return;
    entry->second = {std::move(chunk), origin, recent_[origin].insert(recent_[origin].end(), key),
                     unread_bytes, clock_.monotonic_ns()};
}

void ReadCache::erase(std::uint64_t log, Lsn begin, Lsn end) {
    const std::lock_guard lock(mutex_);
    const auto last = entries_.lower_bound({log, end});
    for (auto entry = entries_.lower_bound({log, begin}); entry != last;) entry = remove(entry);
}

bool ReadCache::evict_one(std::uint64_t now_ns, bool only_written) {
    const std::lock_guard lock(mutex_);
    const bool has_stale_written =
        !recent_[kWritten].empty() &&
        entries_.at(recent_[kWritten].front()).used_ns + kWrittenStaleNs <= clock_.monotonic_ns();
    const bool takes_read =
        !only_written && !has_stale_written && recent_[kRead].size() > recent_[kWritten].size();
    for (const Key& key : recent_[takes_read ? kRead : kWritten]) {
        const auto entry = entries_.find(key);
        if (entry->second.unread_bytes > 0 && entry->second.used_ns + kUnreadProtectionNs > now_ns)
            continue;
        remove(entry);
        return true;
    }
    return false;
}

ReadCache::Entries::iterator ReadCache::remove(Entries::iterator entry) {
    recent_[entry->second.origin].erase(entry->second.place);
    return entries_.erase(entry);
}

}  // namespace walrus::wal
