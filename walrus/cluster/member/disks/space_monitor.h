// SpaceMonitor: measures the broker's disks for their budgets, and passes the results on to the
// metadata log, the placement of partitions and the other brokers.
#pragma once

#include <cstdint>
#include <map>

#include "walrus/cluster/member/raft_host.h"
#include "walrus/cluster/member/segment_host.h"

namespace walrus::member {

// Used on the main loop.  The jobs must be stopped before it is destroyed.
class SpaceMonitor {
public:
    // All references must outlive the monitor.
    struct Parts {
        const MemberOptions& options;
        Jobs& jobs;
        RaftHost& raft;
        SegmentHost& segments;
        ReplicaPlacement& placement;
    };

    // Blocks for the first measurement, so that a broker that starts on a full disk accepts no
    // record.
    explicit SpaceMonitor(const Parts& parts);

    void tick();
    // Returns the balance of the disk that is closest to its reserve.
    replica_store::DiskBalance tightest_balance() const;

private:
    struct Disk {
        replica_store::DiskLevel level = replica_store::DiskLevel::kOk;
        bool accepts_compaction = true;
        bool accepts_coordinator_batches = true;
        // The store started without replicas, and has only the measurement of the start.
        bool is_new = false;
        bool is_measuring = false;
        std::uint64_t measured_tick = 0;
        std::uint64_t maintained_tick = 0;  // The tick at which the reserve file was checked.
    };

    // Starts a measurement of the store's disk in a job, if one is due.
    void measure(std::uint32_t number, Disk& disk);
    // Logs and passes on a new level of the store's disk.  Returns false if it has not changed.
    bool update_level(std::uint32_t number, Disk& disk);
    // Tells the placement of partitions how much space the store's disk has.
    void update_placement(std::uint32_t number, Disk& disk);
    // Gives the empty WAL files of its disk to a metadata log that stays without space.
    void unblock_metadata_log();
    // Logs when the disk stops or resumes taking the batches of coordinator logs.
    void log_coordinator_floor(std::uint32_t number, Disk& disk);
    cluster::DiskReport make_report() const;
    // Returns the free space that the metadata log needs on the store's disk.
    std::uint64_t metadata_bytes(std::uint32_t number) const;
    const replica_store::ReplicaStore& store(std::uint32_t number) const {
        return parts_.segments.stores().at(number).store();
    }

    const Parts parts_;
    std::map<std::uint32_t, Disk> disks_;  // The key is the number of the store.
    std::uint64_t ticks_ = 0;
    std::uint64_t blocked_metadata_ticks_ = 0;
};

}  // namespace walrus::member
