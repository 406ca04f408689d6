// ReadCache: recently written and recently read parts of WAL files, shared by all readers.
//
// WAL files bypass the page cache, because that makes synced writes faster.  This cache takes its
// place.  Readers use the cached bytes without copying them, and verify their checksums.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <mutex>

#include "walrus/base/bytes.h"
#include "walrus/base/clock.h"
#include "walrus/base/strong.h"
#include "walrus/env/chunk_arena.h"

namespace walrus::wal {

struct ReadCacheStats {
    std::uint64_t limit_bytes = 0;
    std::uint64_t resident_bytes = 0;  // Includes free memory, and evicted chunks that are in use.
    std::uint64_t cached_bytes = 0;
    std::uint64_t disk_read_bytes = 0;  // Read from WAL files for readers, since the start.
};

// Thread-safe.  Several logs can share one cache through Options::read_cache.  Records that point
// into the cache may outlive it, but `clock` must outlive them.
class ReadCache {
public:
    // Reserves addresses for `max_bytes`, which is also the first limit.  Memory is used on demand.
    explicit ReadCache(std::uint64_t max_bytes, Clock& clock = system_clock());

    // Sets the limit, at most `max_bytes`, and returns surplus memory to the operating system.
    // Memory that readers still use is returned by a later call.  It can take many milliseconds.
    void set_limit_bytes(std::uint64_t bytes);
    // Lets new chunks enter the cache only for `duration_ns` from now.  Before the first call, they
    // always may.  The cached chunks stay in either case.
    void fill_for(std::uint64_t duration_ns) {
        fills_until_ns_ = clock_.monotonic_ns() + duration_ns;
    }
    ReadCacheStats stats() const;
    // Returns the range of addresses in which all cached bytes lie.
    Bytes addresses() const;

private:
    friend class CacheLoader;

    // Its memory is reused when the last owner lets go.  Immutable once it has been inserted.
    using Chunk = std::shared_ptr<MutableBytes>;
    // Each origin can claim half of the cache from the other one.  So reading an old backlog cannot
    // evict all new records, and fast producers cannot evict what was read ahead.  Written chunks
    // lose that claim when they have not been used for a few seconds.
    enum Origin : std::uint8_t { kWritten, kRead };
    struct Key {
        std::uint64_t log = 0;
        Lsn begin;
        friend auto operator<=>(const Key&, const Key&) = default;
    };
    struct Entry {
        Chunk chunk;
        Origin origin = kWritten;
        std::list<Key>::iterator place;
        // A chunk from the disk is not evicted while readers keep coming for its unread bytes.
        std::uint64_t unread_bytes = 0;
        std::uint64_t used_ns = 0;
    };
    using Entries = std::map<Key, Entry>;

    // Returns the chunk and notes a read of `length` bytes, or returns null.
    Chunk find(const Key& key, std::uint64_t length);
    bool contains(const Key& key) const;
    // Returns memory for a chunk, evicting another if necessary.  Returns null if all is in use.
    Chunk allocate(Origin origin);
    // Readers are expected to use `unread_bytes` of the chunk soon.
    void insert(const Key& key, Chunk chunk, Origin origin, std::uint64_t unread_bytes = 0);
    // Evicts the chunks of `log` that begin in [begin, end).
    void erase(std::uint64_t log, Lsn begin, Lsn end);
    // Evicts one chunk that is not protected at `now_ns`.  Returns false if there is none.
    bool evict_one(std::uint64_t now_ns, bool only_written = false);
    // Removes an entry under the lock, and returns the next one.
    Entries::iterator remove(Entries::iterator entry);

    Clock& clock_;
    const std::shared_ptr<env::ChunkArena> arena_;
    std::atomic<std::uint64_t> last_log_ = 0;
    std::atomic<std::uint64_t> disk_read_bytes_ = 0;
    std::atomic<std::uint64_t> fills_until_ns_ = UINT64_MAX;

    mutable std::mutex mutex_;
    Entries entries_;
    std::array<std::list<Key>, 2> recent_;  // By origin.  The least recently used chunk is first.
};

}  // namespace walrus::wal
