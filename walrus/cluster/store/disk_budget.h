// DiskBudget: decides which writes may still use the disk of a store.
//
// The available space is the free space of the file system plus the empty WAL files.  It falls by a
// whole file when a WAL enters its next file.  A disk therefore becomes full at the beginning of a
// file, whose rest takes the records in flight, fences, removals and transaction markers.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>

#include "walrus/env/disk_space.h"
#include "walrus/wal/space.h"

namespace walrus::replica_store {

enum class DiskLevel : std::uint8_t {
    kOk,
    kLow,       // Background copies are paused.
    kLastFile,  // In addition, the next WAL file will make the disk full.
    kFull,      // In addition, producers are rejected.
};

// The usage and the position are sums over the WALs of a store.
struct DiskMeasurement {
    env::DiskSpace space = {};
    wal::SpaceUsage usage = {};
    wal::WritePosition position = {};
};

struct DiskBalance {
    std::uint64_t available_bytes = 0;
    std::uint64_t reserve_bytes = 0;  // Producers are rejected if less than this is available.
    std::uint64_t copy_headroom_bytes = UINT64_MAX;  // Background copies may still use this much.
    std::uint64_t stored_bytes = 0;
    // These two say whether a full disk still takes the records that leaders have sent, and the
    // records that a failover has to copy.
    bool accepts_replication = true;
    bool accepts_failover_copies = true;
    bool accepts_compaction = true;  // Compaction has not used up its share of the reserve.
};

// Thread-safe, and without I/O.  It limits nothing until it gets a measurement of a known size.
class DiskBudget {
public:
    // A `reserve_bytes` of 0 derives the reserve from the file size and the disk.
    DiskBudget(std::uint64_t file_bytes, std::uint64_t reserve_bytes)
        : file_bytes_(file_bytes), configured_reserve_bytes_(reserve_bytes) {}

    void update(const DiskMeasurement& measurement);
    // Accounts for the appends since the last measurement.
    void advance(const wal::WritePosition& position);

    DiskLevel level() const { return level_.load(std::memory_order_relaxed); }
    bool is_low() const { return level() != DiskLevel::kOk; }
    bool is_full() const { return level() == DiskLevel::kFull; }
    bool is_measured() const { return backlog_bytes() != UINT64_MAX; }
    // Returns how many bytes may wait for the WALs in memory without endangering the reserve.
    std::uint64_t backlog_bytes() const { return backlog_bytes_.load(std::memory_order_relaxed); }
    DiskBalance balance() const;
    wal::SpacePressure& pressure() { return pressure_; }

private:
    // Derives the balance and the level.  The caller holds the mutex.
    void recompute(const wal::WritePosition& position);

    const std::uint64_t file_bytes_;
    const std::uint64_t configured_reserve_bytes_;
    std::atomic<DiskLevel> level_ = DiskLevel::kOk;
    std::atomic<std::uint64_t> backlog_bytes_ = UINT64_MAX;
    wal::SpacePressure pressure_;

    mutable std::mutex mutex_;  // It guards the rest.
    DiskMeasurement measured_;
    wal::WritePosition position_;
    DiskBalance balance_;
    std::uint64_t full_at_lsn_ = 0;
    bool has_had_space_ = false;  // It is false if the disk has been full ever since the start.
};

}  // namespace walrus::replica_store
