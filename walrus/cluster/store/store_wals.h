// StoreWals: the WALs of a store, one for each durability class.  All parts of the store share
// them.
//
// A power failure may remove the end of a WAL whose class is weaker than disk (run_note.h).
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/metadata/types.h"
#include "walrus/cluster/store/copy_log.h"
#include "walrus/cluster/store/disk_budget.h"
#include "walrus/cluster/store/run_note.h"
#include "walrus/wal/wal.h"

namespace walrus::replica_store {

inline constexpr std::array kDurabilityClasses = {
    cluster::Durability::kDisk, cluster::Durability::kProcess, cluster::Durability::kOsInterval};

// Thread-safe after begin().
class StoreWals {
public:
    // `of_disk` has the options and the seams of the WAL of class disk.  The other WALs are in
    // directories beside it, in `store`.
    StoreWals(wal::Options of_disk, std::string store, std::uint64_t reserve_bytes)
        : of_disk_(std::move(of_disk)),
          store_(std::move(store)),
          budget_(of_disk_.file_size, reserve_bytes) {}

    // Opens the WAL of class disk, and the others that exist.
    Status open();
    // Returns true if a power failure may have removed the end of this stream.
    bool may_lack_end(const CopyLog& log, const StreamName& stream) const;
    // Records the streams that may lack their end, also for later starts.  It precedes all writes.
    Status begin(std::vector<StreamName> lacking);
    // Returns true after a power failure, which may also have removed whole streams.  Later starts
    // count as power failures too, until each part of the store has called record_vanished().
    bool lost_power() const { return lost_power_; }
    // Adds the streams that one of `parts` parts has created in place of such streams.
    Status record_vanished(const std::vector<StreamName>& streams, std::uint32_t parts);

    // Returns null if the store has no WAL of this class.  It never waits.
    wal::Wal* find(cluster::Durability durability) const {
        return published_.at(static_cast<std::size_t>(durability)).load(std::memory_order_acquire);
    }
    // Returns a writer for one part of the store, and creates its WAL if necessary.  The writer
    // lives as long as the WALs, whose threads call it.
    Result<CopyLog*> add_writer(cluster::Durability durability, std::function<void()> on_progress);

    // Returns the statistics by the name of the durability class.
    std::vector<std::pair<std::string, wal::Stats>> stats() const;
    // Asks every WAL to change to format 3, without blocking.
    void request_catalogs() const;
    Status close();

    DiskBudget& budget() { return budget_; }
    // Passes the result of `disk_space` to the budget, and may block.  Returns false without an
    // update if a WAL has allocated or freed a file meanwhile, unless `is_forced`.
    bool measure(const std::function<env::DiskSpace()>& disk_space, bool is_forced);
    wal::WritePosition position() const;

    // Counts records that a full disk has taken and that stay there, unlike those of coordinator
    // logs, which are soon deleted.
    void count_lasting_records(std::uint64_t size_bytes) { lasting_bytes_ += size_bytes; }
    // Returns the budget's balance.  The budget charges its shares with all that the WALs write.
    // Above the floor of the reserve, only the lasting records count here, because the rewrite
    // reclaims the rest.
    DiskBalance balance() const;
    // Returns true if the disk takes batches of coordinator logs.  It does until the disk is below
    // their floor and the current WAL file is nearly used up.  The copies of a failover get more of
    // that file, so that a seal can complete the batches that some replicas have taken.
    bool accepts_coordinator_batches(bool is_failover_copy = false);

private:
    Status add(cluster::Durability durability);
    std::string directory_of(cluster::Durability durability) const;
    Status note_run();
    wal::SpaceUsage space_usage() const;

    const wal::Options of_disk_;
    const std::string store_;
    DiskBudget budget_;
    std::atomic<std::uint64_t> lasting_bytes_ = 0;  // It is reset when the disk has space.
    std::mutex mutex_;                              // It is held while a WAL or a writer is added.
    RunNote note_ = {};
    bool went_down_ = false;  // The host has crashed since the WALs were last written.
    std::atomic<bool> lost_power_ = false;
    std::vector<StreamName> vanished_;
    std::uint32_t recorded_parts_ = 0;
    std::vector<std::unique_ptr<CopyLog>> writers_;
    std::vector<std::unique_ptr<wal::Wal>> wals_;  // They are destroyed before their writers.
    std::array<std::atomic<wal::Wal*>, kDurabilityClasses.size()> published_ = {};
};

}  // namespace walrus::replica_store
