#include "walrus/cluster/store/disk_budget.h"

#include <algorithm>

#include "walrus/base/defect.h"
#include "walrus/cluster/store/reserve_shares.h"

namespace walrus::replica_store {
namespace {

// The part of the reserve that grows with the disk stops growing here.
constexpr std::uint64_t kLargeDiskReserveBytes = std::uint64_t{16} << 30;

std::uint64_t excess_over(std::uint64_t bytes, std::uint64_t threshold) {
    return bytes - std::min(bytes, threshold);
}

}  // namespace

void DiskBudget::update(const DiskMeasurement& measurement) {
    if (measurement.space.size_bytes == 0 || mutant_on(Defect::kRemovalNeedsSpace)) return;
    const std::lock_guard lock(mutex_);
    measured_ = measurement;
    recompute(measurement.position);
}

void DiskBudget::advance(const wal::WritePosition& position) {
    const std::lock_guard lock(mutex_);
    if (is_measured()) recompute(position);
}

DiskBalance DiskBudget::balance() const {
    const std::lock_guard lock(mutex_);
    return balance_;
}

void DiskBudget::recompute(const wal::WritePosition& position) {
    if (position.end_lsn > position_.end_lsn) position_ = position;
    const std::uint64_t available =
        excess_over(measured_.space.free_bytes + measured_.usage.last_file_lsn, position_.file_lsn);
    // The files of other programs do not count, so a large shared disk needs no large reserve.
    const std::uint64_t usable = available + measured_.usage.live_bytes;
    const std::uint64_t metadata_file = metadata_file_bytes(file_bytes_);
    // The WAL has just entered one file when the disk becomes full.  The rewrite needs another.
    // Coordinator logs need one file to continue in, and one for what they and others keep.
    const std::uint64_t wanted =
        2 * file_bytes_ + metadata_file +
        std::max(2 * file_bytes_, std::min(usable / 100, kLargeDiskReserveBytes));
    const std::uint64_t reserve = configured_reserve_bytes_ != 0
                                      ? configured_reserve_bytes_
                                      : std::min(wanted, measured_.space.size_bytes / 5 * 2);
    const std::uint64_t copy_threshold =
        reserve + file_bytes_ + std::max(metadata_file, usable / 20);

    // Small files come and go, and must not switch the level back and forth.
    const std::uint64_t hysteresis = metadata_file / 8;
    DiskLevel now = DiskLevel::kOk;
    if (available < copy_threshold + (is_low() ? hysteresis : 0)) now = DiskLevel::kLow;
    if (available < reserve + file_bytes_) now = DiskLevel::kLastFile;
    // A new store has nothing to delete, and may always use the beginning of its first file.
    const bool is_new = position_.end_lsn < file_bytes_ / 8;
    if (!is_new && available < reserve + (is_full() ? hysteresis : 0)) now = DiskLevel::kFull;

    if (!is_full() || now != DiskLevel::kFull) full_at_lsn_ = position_.end_lsn;
    has_had_space_ = has_had_space_ || now != DiskLevel::kFull;
    const std::uint64_t overdrawn = position_.end_lsn - full_at_lsn_;
    // A restart must not renew the share of compaction, which leaves the rest to failovers.
    const std::uint64_t used =
        has_had_space_ ? overdrawn : excess_over(position_.end_lsn, position_.file_lsn);
    balance_ = {.available_bytes = available,
                .reserve_bytes = reserve,
                .copy_headroom_bytes = now == DiskLevel::kOk ? available - copy_threshold : 0,
                .stored_bytes = measured_.usage.live_bytes,
                .accepts_replication = has_had_space_ && overdrawn < file_bytes_ / 4,
                .accepts_failover_copies = overdrawn < failover_share_bytes(available, file_bytes_),
                .accepts_compaction = now != DiskLevel::kFull ||
                                      used < compaction_share_bytes(available, file_bytes_)};
    if (mutant_on(Defect::kRepairIgnoresSpace)) balance_.copy_headroom_bytes = UINT32_MAX;
    level_ = now;
    backlog_bytes_ = excess_over(available, reserve + file_bytes_) + file_bytes_ / 4;
    pressure_.is_low = is_low();
    pressure_.is_full = is_full();
}

}  // namespace walrus::replica_store
