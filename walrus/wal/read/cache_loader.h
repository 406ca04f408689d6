// CacheLoader: decides which parts of one log enter the ReadCache, and puts them there.
//
// A file is cached in chunks of 2 MiB.  A chunk enters the cache in one of three ways:
// - When it has been written, the loader's thread copies it from the staging ring.  Until a reader
//   needs more than the ring holds, these copies are speculative and get little time.
// - When a cached file is rewritten, the new file replaces it in the cache.
// - When readers need much of a chunk, it is read whole (chunk_demand.h).
// So readers of many interleaved topics share large sequential reads, and a reader of one topic
// among many still reads only its own frames.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <thread>

#include "walrus/base/mutex.h"
#include "walrus/wal/log_files.h"
#include "walrus/wal/read/chunk_demand.h"
#include "walrus/wal/read/speculation_budget.h"
#include "walrus/wal/read_cache.h"
#include "walrus/wal/write/log_writer.h"

namespace walrus::wal {

// Bytes of a log, and the owner that keeps them alive.
struct FetchedBytes {
    Bytes bytes;
    std::shared_ptr<const void> owner;
    bool is_cached = false;  // The owner's memory belongs to the read cache.
};

// A reader is about to use `length` bytes from `lsn` on.
struct TopicRead {
    std::uint32_t topic_id = 0;
    Lsn lsn;
    std::uint64_t length = 0;
};

// Thread-safe.  `cache`, `files` and `writer` must outlive it.  It reports no errors: if a chunk
// cannot be loaded, the reader reads the file itself and meets the error there.
class CacheLoader {
public:
    // The files hold everything before `end`.  Without threads, only hot chunks are loaded.
    CacheLoader(ReadCache& cache, LogFiles& files, LogWriter& writer, Lsn end, Threading threading);
    ~CacheLoader();
    CacheLoader(const CacheLoader&) = delete;
    CacheLoader& operator=(const CacheLoader&) = delete;

    // Returns the bytes from the read's position to the end of their chunk, or no bytes if the
    // chunk is not cached.  It never waits for the disk.
    FetchedBytes find(const TopicRead& read);
    // Like find(), but first loads the chunk if it is worth loading.
    FetchedBytes load_if_hot(const TopicRead& read);
    // Announces a read.  Returns true if the cache will serve it, so that the caller need not read
    // ahead by itself.
    bool will_serve(const TopicRead& read);
    // Copies cached blocks from `lsn` on to `to`, up to the first that is missing, and returns
    // their size.  The range must be whole blocks of one file.  It does not count as demand by
    // readers.
    std::size_t copy_cached(Lsn lsn, MutableBytes to);
    void count_disk_read(std::uint64_t bytes) { cache_.disk_read_bytes_ += bytes; }

    // Notes that the files hold everything before `end`.  The caller holds the writer's lock.
    void note_written(Lsn end);
    // Adds the next bytes of a rewritten file, which must not cross the end of a chunk.  Only one
    // thread at a time may call this.
    void add_rewritten(Lsn lsn, Bytes bytes, bool is_last);
    // Returns true if the beginning of the file is cached.
    bool has_file(std::uint64_t number) const;
    void evict_file(std::uint64_t number);

    Lsn chunk_begin(Lsn lsn) const;
    Lsn chunk_end(Lsn begin) const;

private:
    // Returns the end of the chunk's bytes that may be cached.  Of the chunk that is being written,
    // these are the bytes that the ring never had.  Needs the lock.
    Lsn cacheable_end(Lsn begin) const;
    // Counts a read that the cache could not serve, and returns true if its chunk should be loaded.
    bool note_miss(const TopicRead& read);
    // Queues the chunks from `begin` on that are worth reading ahead.  Called under the lock.
    void read_ahead(Lsn begin);
    // Returns false if the chunk is cached or on its way, or if the queue is full.  Needs the lock.
    bool can_queue(Lsn begin) const;
    // Reads a chunk into the cache, or waits for the thread that is reading it.
    void load(Lsn begin);
    // Returns a new chunk with the contents of the file up to `end`, or null.
    ReadCache::Chunk read_chunk(Lsn begin, Lsn end);
    // Caches a written chunk, unless the ring has been overwritten there.
    void copy_from_ring(Lsn begin);
    // Caches the chunk at next_copy_, or skips it if speculative copies have used up their time.
    void cache_next_written(MutexLock& lock, bool is_in_ring);
    // Returns false while the cache takes no new chunks, or speculative copies have used up their
    // share of the time.  Needs the lock.
    bool may_copy(std::uint64_t now_ns) const;
    void run();

    ReadCache& cache_;
    LogFiles& files_;
    LogWriter& writer_;
    const std::uint64_t log_;     // The log's number in the cache.
    const Lsn opened_end_;        // The whole blocks that the files held when the log was opened.
    Lsn open_chunk_end_;          // Guarded by the writer's lock.
    ReadCache::Chunk rewritten_;  // The chunk that add_rewritten() is filling.

    Mutex mutex_;       // It may be taken while holding the writer's lock, but not the reverse.
    Lsn complete_end_;  // The chunks before this position have been written completely.
    Lsn next_copy_;
    bool has_new_demand_ = false;  // A reader has come since the last written chunk.
    std::uint64_t in_demand_until_ns_ = 0;
    SpeculationBudget speculation_;
    ChunkDemand demand_;
    std::deque<Lsn> queued_;
    std::set<Lsn> loading_;
    bool is_stopping_ = false;
    CondVar has_work_;
    CondVar loaded_;
    std::thread thread_;
};

}  // namespace walrus::wal
