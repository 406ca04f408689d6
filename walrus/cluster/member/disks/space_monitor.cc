#include "walrus/cluster/member/disks/space_monitor.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/member/disks/reserve_file.h"
#include "walrus/cluster/store/reserve_shares.h"

namespace walrus::member {
namespace {

using replica_store::DiskLevel;

// The budget follows the broker's own appends without a measurement.
constexpr std::uint64_t kMeasureTicks = 5;
// After this time, a measurement counts even if the WAL was allocating or freeing a file.
constexpr std::uint64_t kForcedMeasureTicks = 60;
constexpr std::uint64_t kReserveFileTicks = 100;
constexpr std::uint64_t kDiskReportTicks = 20;

}  // namespace

SpaceMonitor::SpaceMonitor(const Parts& parts) : parts_(parts) {
    if (!parts_.options.disk_space) return;
    for (std::uint32_t number = 0; number < parts_.segments.stores().size(); ++number) {
        if (!parts_.placement.is_online(number)) continue;
        const std::string& directory = store(number).options().directory;
        ReserveFile(parts_.options, directory).maintain(metadata_bytes(number));
        store(number).wals().measure([&] { return parts_.options.disk_space(directory); }, true);
        disks_[number].is_new = store(number).usage().replicas == 0;
        update_level(number, disks_[number]);
    }
}

void SpaceMonitor::tick() {
    unblock_metadata_log();
    bool is_report_due = ticks_++ % kDiskReportTicks == 0;
    for (auto& [number, disk] : disks_) {
        if (!parts_.placement.is_online(number)) continue;
        measure(number, disk);
        if (update_level(number, disk)) is_report_due = true;
        const bool accepts = store(number).wals().balance().accepts_compaction;
        if (std::exchange(disk.accepts_compaction, accepts) != accepts) is_report_due = true;
        log_coordinator_floor(number, disk);
    }
    if (is_report_due && store(0).budget().is_measured())
        parts_.segments.report_disks(make_report());
}

void SpaceMonitor::log_coordinator_floor(std::uint32_t number, Disk& disk) {
    const bool accepts = store(number).wals().accepts_coordinator_batches();
    if (std::exchange(disk.accepts_coordinator_batches, accepts) == accepts) return;
    const replica_store::Options& options = store(number).options();
    if (accepts)
        return log(LogLevel::kInfo,
                   fmt::format("resuming writes to the coordinator logs in {}", options.directory));
    log(LogLevel::kError,
        fmt::format("pausing writes to the coordinator logs in {}: {} MiB are available, and they "
                    "need {} MiB; delete topics, lower their retention, or enlarge the disk",
                    options.directory, store(number).budget().balance().available_bytes >> 20,
                    replica_store::coordinator_floor_bytes(options.file_size_bytes) >> 20));
}

// No deletion can be committed without the metadata log, so it takes precedence over the rewrite.
void SpaceMonitor::unblock_metadata_log() {
    constexpr std::uint64_t kGraceTicks = 30;
    constexpr std::uint64_t kReleaseMs = 2'000;
    blocked_metadata_ticks_ = parts_.raft.out_of_space() ? blocked_metadata_ticks_ + 1 : 0;
    if (blocked_metadata_ticks_ < kGraceTicks || !store(0).budget().is_low()) return;
    store(0).wals().budget().pressure().release_until_ms =
        parts_.options.clock->monotonic_ns() / 1'000'000 + kReleaseMs;
}

std::uint64_t SpaceMonitor::metadata_bytes(std::uint32_t number) const {
    return number == 0 ? parts_.raft.store().needed_free_bytes() : 0;
}

void SpaceMonitor::measure(std::uint32_t number, Disk& disk) {
    const std::uint64_t age = ticks_ - disk.measured_tick;
    if (disk.is_measuring || age < kMeasureTicks) return;
    const bool maintains =
        disk.level != DiskLevel::kOk || ticks_ - disk.maintained_tick >= kReserveFileTicks;
    if (maintains) disk.maintained_tick = ticks_;
    disk.is_measuring = true;
    const auto work = [&options = parts_.options, &target = store(number),
                       needed_bytes = metadata_bytes(number), maintains, age] {
        const std::string& directory = target.options().directory;
        if (maintains) ReserveFile(options, directory).maintain(needed_bytes);
        return target.wals().measure([&] { return options.disk_space(directory); },
                                     age >= kForcedMeasureTicks);
    };
    parts_.jobs.run(work, [this, &disk](bool is_measured) {
        disk.is_measuring = false;
        if (is_measured) disk.measured_tick = ticks_;
    });
}

// A very small disk is low from the start, and would never get a partition.  The measurement of the
// start may miss a whole WAL file that is being allocated, so the next one decides.
void SpaceMonitor::update_placement(std::uint32_t number, Disk& disk) {
    const replica_store::DiskBalance balance = store(number).budget().balance();
    const bool is_only_small =
        disk.is_new && (disk.measured_tick == 0 ? balance.available_bytes >= balance.reserve_bytes
                                                : disk.level == DiskLevel::kLow);
    parts_.placement.set_disk_level(number, is_only_small ? DiskLevel::kOk : disk.level);
    if (disk.measured_tick != 0) disk.is_new = false;
}

bool SpaceMonitor::update_level(std::uint32_t number, Disk& disk) {
    const DiskLevel before = std::exchange(disk.level, store(number).budget().level());
    if (disk.level != before || disk.is_new) update_placement(number, disk);
    if (disk.level == before) return false;
    if (number == 0) parts_.raft.set_low_on_space(disk.level != DiskLevel::kOk);
    const std::string& directory = store(number).options().directory;
    const replica_store::DiskBalance balance = store(number).budget().balance();
    if (before == DiskLevel::kOk)
        log(LogLevel::kWarn,
            fmt::format(
                "pausing repair and replica moves to {}: {} MiB are available, and producers are "
                "rejected below {} MiB; delete topics, lower their retention, or enlarge the disk",
                directory, balance.available_bytes >> 20, balance.reserve_bytes >> 20));
    if (disk.level == DiskLevel::kOk)
        log(LogLevel::kInfo,
            fmt::format("resuming repair and replica moves to {}: {} MiB are available", directory,
                        balance.available_bytes >> 20));
    return true;
}

cluster::DiskReport SpaceMonitor::make_report() const {
    cluster::DiskReport report{.are_all_full = true};
    for (const auto& [number, disk] : disks_) {
        if (!parts_.placement.is_online(number)) continue;
        report.is_any_low = report.is_any_low || disk.level != DiskLevel::kOk;
        report.is_any_full = report.is_any_full || disk.level == DiskLevel::kFull;
        report.are_all_full = report.are_all_full && disk.level == DiskLevel::kFull;
        report.accepts_leaders = report.accepts_leaders || disk.level < DiskLevel::kLastFile;
        report.accepts_compaction = report.accepts_compaction && disk.accepts_compaction;
        if (!store(number).budget().is_measured()) continue;
        const replica_store::DiskBalance balance = store(number).budget().balance();
        report.stored_bytes += balance.stored_bytes;
        report.copy_headroom_bytes += balance.copy_headroom_bytes;
    }
    if (report.is_any_full && !report.are_all_full)
        report.full_partitions = parts_.placement.partitions_on_full_disks();
    return report;
}

replica_store::DiskBalance SpaceMonitor::tightest_balance() const {
    replica_store::DiskBalance tightest = store(0).budget().balance();
    for (const StoreHost* const host : parts_.segments.stores().online()) {
        if (!host->store().budget().is_measured()) continue;
        const replica_store::DiskBalance each = host->store().budget().balance();
        if (each.available_bytes + tightest.reserve_bytes <
            tightest.available_bytes + each.reserve_bytes)
            tightest = each;
    }
    return tightest;
}

}  // namespace walrus::member
