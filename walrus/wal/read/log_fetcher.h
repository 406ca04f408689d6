// LogFetcher: the bytes of a live log at any lsn, from the read cache or the staging ring while
// they hold them and from the log files otherwise, reading ahead where the demand will go on.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>

#include "walrus/base/result.h"
#include "walrus/env/env.h"
#include "walrus/wal/log_files.h"
#include "walrus/wal/read/buffer_pool.h"
#include "walrus/wal/read/cache_loader.h"
#include "walrus/wal/read/log_index.h"
#include "walrus/wal/scrub.h"
#include "walrus/wal/write/log_writer.h"

namespace walrus::wal {

struct FetchConfig {
    env::Env* env = nullptr;
    env::QueueKind queue = env::QueueKind::kInline;
    std::uint64_t read_ahead_bytes = 0;
    CacheLoader* cache = nullptr;  // Null if the log has no read cache.
    // If set, everything that the files hold is read from the disk, and the reads are counted here.
    // There must be no cache and no read-ahead then.
    DiskReads* uncached_reads = nullptr;
};

// Used by one thread at a time; `files`, `writer` and `pool` must outlive it.
class LogFetcher {
public:
    LogFetcher(FetchConfig config, LogFiles& files, LogWriter& writer,
               std::shared_ptr<BufferPool> pool, std::uint32_t topic_id);

    // Bytes from `lsn` on, at least `least` unless the file or the log ends before.
    Result<FetchedBytes> fetch(Lsn lsn, std::uint64_t least);
    // From now on: kBusy where a file would have to be read.
    void set_memory_only(bool memory_only) { memory_only_ = memory_only; }
    // From now on: about `wanted` bytes of these stretches will be asked for, in order, and nothing
    // between them (none: nobody knows).  They stay where they are until the next aim().
    void aim(std::span<const Stretch> stretches, std::uint64_t wanted);

    // Evicts the file that holds `lsn` from the read cache, so that a retry reads the disk again.
    void evict_cached(Lsn lsn) const;

    // Returns the size of the buffers that this fetcher holds.
    std::uint64_t buffered_bytes() const;

private:
    struct Window {
        Lsn begin;
        std::uint64_t length = 0;
        bool loading = false;
        FetchedBytes memory;  // At least `length` bytes.
        std::shared_ptr<LogFile> file;
        env::IoRequest request;
        Lsn end() const { return begin + length; }
    };
    using Windows = std::deque<std::unique_ptr<Window>>;

    // Forgets what was read ahead.
    void jump();
    // Where the stretch that is asked for now ends.
    std::optional<Lsn> aim_end() const { return aim_.empty() ? std::nullopt : aim_.front().end; }
    // What is worth reading of `length` bytes from `begin` on; `least` of them are needed.
    std::uint64_t useful(Lsn begin, std::uint64_t least, std::uint64_t length) const;
    bool fetch_from_ring(Lsn lsn, std::uint64_t least);
    // Appends a window over at most `length` bytes of the read cache.  Returns false if `cached` is
    // empty.
    bool add_cached(Lsn lsn, std::uint64_t length, FetchedBytes cached);
    // Appends one window for the current stretch and all further stretches that lie within the same
    // chunk of the read cache.  Returns false if the chunk is not cached.
    bool add_cached_stretches(Lsn lsn, std::uint64_t least);
    // Appends a window at `lsn` from the cheapest source.  Returns false if the log ends there.
    Result<bool> add_window(Lsn lsn, std::uint64_t least);
    Result<std::unique_ptr<Window>> plan(Lsn begin, std::uint64_t length);
    Status load(Window& window);
    Status finish_loading(Window& window);
    bool loading() const;
    void grow();
    struct Piece {
        Lsn begin;
        std::uint64_t length = 0;
    };
    // What to read ahead next; none: enough is there or on its way.
    std::optional<Piece> next_piece() const;
    bool start_reading(const Piece& piece);
    void read_ahead();
    void drop_behind(std::size_t window);
    Status cover(Lsn lsn);
    FetchedBytes assemble(Lsn lsn, std::uint64_t least) const;

    const FetchConfig config_;
    LogFiles& files_;
    LogWriter& writer_;
    std::shared_ptr<BufferPool> pool_;
    const std::uint32_t topic_id_;
    Windows windows_;            // Ascending; gaps between them are between stretches.
    std::uint64_t next_length_;  // Of the next window: grows while the demand is sequential.
    bool memory_only_ = false;
    std::span<const Stretch> aim_;
    std::uint64_t aim_wanted_ = 0;
    bool settled_ = false;  // Nothing to read ahead until a window is left or the aim changes.
    Lsn expected_;          // Where a sequential demand goes on.
    std::unique_ptr<env::IoQueue> queue_;  // After windows_: it waits for what is in flight.
};

}  // namespace walrus::wal
