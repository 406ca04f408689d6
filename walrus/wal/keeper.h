// Keeper: the thread of a shard that has files ready and filled with zeros ahead of the writer, and
// behind it has indexes stored, space given back and old files sorted.  It decides when.
#pragma once

#include <thread>

#include "walrus/wal/rewrite/rewrite_pacer.h"
#include "walrus/wal/write/log_writer.h"

namespace walrus::wal {

// What the keeper has its shard do.
class Chores {
public:
    virtual ~Chores() = default;
    // These three under the writer's lock.
    virtual bool has_index_to_store() = 0;
    virtual void store_left_indexes(MutexLock& lock) = 0;
    virtual RewriteProgress rewrite_progress() = 0;
    // These two without it.  They never wait for another pass: that may wait for a file, which only
    // the keeper makes.  True: there is more to sort.
    virtual Result<std::uint64_t> try_retention() = 0;
    virtual Result<bool> try_sorting(bool space_only) = 0;
};

// Under the writer's lock, but for join().  Its arguments outlive it.
class Keeper {
public:
    Keeper(const Options& options, LogWriter& writer, LogFiles& files, Chores& chores)
        : options_(options), writer_(writer), files_(files), chores_(chores) {}

    void start() {
        thread_ = std::thread([this] { run(); });
    }
    void look_at_retention_within(std::uint64_t ms);
    // Returns the total time for which appends have waited for a WAL file because of the rewrite.
    std::uint64_t rewrite_delay_us() const { return rewrite_delay_ns_ / 1'000; }
    // Returns true if this log should delete its empty files now.
    bool is_release_due() const;
    void release_empty_files(MutexLock& lock);
    void stop();
    void join();

private:
    std::uint64_t now_ms() const { return options_.clock->monotonic_ns() / 1'000'000; }
    void run();
    void keep_retention(MutexLock& lock);
    void shrink_surplus(MutexLock& lock);
    // Returns false if the rewrite has no work or cannot proceed.
    bool keep_sorting(MutexLock& lock);
    // Returns true while a rewrite on this disk needs the space of the empty files.
    bool is_space_requested() const;
    // Returns the number of empty files that this log keeps even if their space is requested.
    std::uint64_t needed_empty_files() const;

    const Options& options_;
    LogWriter& writer_;
    LogFiles& files_;
    Chores& chores_;
    CondVar wake_;
    std::uint64_t next_retention_ms_ = 0;
    std::uint64_t next_sort_ms_ = 0;
    std::uint64_t next_release_ms_ = 0;
    std::uint64_t sort_mixed_from_ms_ = 0;
    std::uint64_t rewrite_delay_ns_ = 0;
    Lsn sort_seen_end_;  // Of the log, when something was sorted last.
    bool closing_ = false;
    std::thread thread_;
};

}  // namespace walrus::wal
