// Whether a log can grow: for those who watch over a disk.  Users of the log are told by wal.h.
#pragma once

#include <atomic>
#include <cstdint>

#include "walrus/base/result.h"
#include "walrus/wal/wal.h"

namespace walrus::wal {

// kNoSpace: an append was refused, because the disk has no room for another log file.  Ok again as
// soon as one could be had; a log with threads of its own tries every `retention_interval_ms`.
// Any thread; not after close().
Status space_of(const Wal& log);

// How scarce space is on one disk.  All logs on that disk share it through their Options.
struct SpacePressure {
    // The owner sets this flag to have files rewritten even if few of their records are deleted.
    std::atomic<bool> is_low = false;
    // The owner sets this flag while it rejects records.  The rewrite then runs without pauses.
    std::atomic<bool> is_full = false;
    // A log sets this monotonic time when its rewrite needs space.  Until then, the maintenance
    // threads of all logs delete their empty files, and prepare a file only if an append waits.
    std::atomic<std::uint64_t> release_until_ms = 0;
};

// The disk space of a log with one shard.
struct SpaceUsage {
    // The LSN at which the last file would begin if all spare and unfinished files were used for
    // appends.  Its sum with the free bytes of the disk does not change when a file is prepared.
    std::uint64_t last_file_lsn = 0;
    // An estimate of the records in closed files that are not deleted.
    std::uint64_t live_bytes = 0;
    // These count the operations that move space between the log and the file system.  A
    // measurement of the free bytes matches `last_file_lsn` only if no operation overlaps it.
    std::uint64_t changes_started = 0;
    std::uint64_t changes_finished = 0;
};

// Returns the log's use of its disk.  Any thread may call it, and it may wait for the disk.
SpaceUsage space_usage(const Wal& log);

struct WritePosition {
    std::uint64_t end_lsn = 0;   // The LSN after the last frame.
    std::uint64_t file_lsn = 0;  // The LSN at which the current file begins.
};

// Returns where a log with one shard is writing.  Any thread may call it.
WritePosition write_position(const Wal& log);

}  // namespace walrus::wal
