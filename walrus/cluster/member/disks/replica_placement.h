// ReplicaPlacement: decides which store takes the new replicas of a partition, which is called its
// home, and remembers which stores may have its earlier ones.
//
// The member file records the placement before a store other than store 0 gets a replica.  A broker
// that starts without one of its stores therefore knows which replicas it may have lost, with their
// promises.  It must not take such a replica for one that never stored anything.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "walrus/cluster/member/disks/store_layout.h"
#include "walrus/cluster/member/partition_spread.h"
#include "walrus/cluster/metadata/partial_state.h"

namespace walrus::member {

// Thread-safe.  With a single store, it keeps nothing for any partition.
class ReplicaPlacement {
public:
    // Combines what `file` has recorded with what the stores contain.
    ReplicaPlacement(const MemberOptions& options, const MemberFile& file,
                     const OpenedStores& stores);

    bool has_several_stores() const { return has_several_stores_; }

    // --- on the main loop ---
    // These two must be called before any shard hears of the change.
    void metadata_changed(const cluster::ClusterState& state, const cluster::CommandBody& command,
                          const cluster::CommandResult& result);
    void metadata_replaced(const cluster::ClusterState& state);
    // Gives the partitions of offline stores another home.  Call it regularly once the metadata is
    // up to date.
    void leave_offline_stores(const cluster::ClusterState& state);
    // Fails as ClusterMember::move_replicas() does.
    Status move(const cluster::ClusterState& state, const cluster::Topic& partition,
                std::uint32_t directory);
    ReplicaLocation locate(cluster::TopicId id) const;
    DirectoryStatus status() const;
    // New partitions go to the stores with the lowest level.
    void set_disk_level(std::uint32_t store, replica_store::DiskLevel level);
    // Returns the partitions that this broker leads or follows on a full disk, in ascending order.
    std::vector<cluster::TopicId> partitions_on_full_disks() const;

    // From now on, the member file records the placement, and further stores may fail.
    void start_recording();
    // The version rises with each change that has to be recorded.
    std::uint64_t version() const { return version_; }
    bool is_recorded() const { return recorded_version_ == version_; }
    // Returns what the member file is to record.  It covers each earlier version().
    std::optional<std::vector<StoredPlacement>> to_record() const;
    void set_recorded(std::uint64_t version) { recorded_version_ = version; }

    // --- on any loop ---
    // Returns nothing while the partition's home is offline or has not been recorded.
    std::optional<std::uint32_t> store_for_new_replica(cluster::TopicId id) const;
    bool may_have(std::uint32_t store, const cluster::SegmentKey& key) const;
    // Takes a store offline, with all others in its directory.
    //  Returns false if the broker cannot continue without it.
    bool fail(std::uint32_t store, const Error& error);
    bool is_online(std::uint32_t store) const;
    std::uint32_t failure_count() const { return failure_count_; }

    // Returns the lowest id above `after` of a partition that may have replicas in an online store
    // other than its home, or 0.
    cluster::TopicId next_moving(cluster::TopicId after) const;
    // These two are ignored if the partition's home is no longer `home`.
    void report_backlog(cluster::TopicId id, std::uint32_t home, MoveBacklog backlog);
    // Reports that the home has all replicas.  Repeat it, because the end has to be recorded first.
    void finish_move(cluster::TopicId id, std::uint32_t home);

private:
    struct Entry {
        StoredPlacement stored = {};
        std::uint64_t version = 0;           // The home is recorded with this version.
        std::uint64_t finished_version = 0;  // The end of its move is recorded with this version.
        std::optional<PartitionSpread::Counted> counted = {};
    };

    // The caller of any of these holds the mutex.

    // Notes that the start has found a replica of the partition in `store`.
    void add_found(cluster::TopicId id, std::uint32_t store);
    // Gives a new or changed partition its home, and counts it there.
    void update(const cluster::ClusterState& state, const cluster::Topic& partition);
    void remove(cluster::TopicId id);
    // Returns the home that the partition should have.  `current` is null for a new partition.
    std::uint32_t choose_home(const cluster::ClusterState& state, const cluster::Topic& partition,
                              const StoredPlacement* current);
    // Returns true if the only replica of the partition's unsealed segment is in an offline store.
    bool waits_for_its_disk(const cluster::Topic& partition, const StoredPlacement& stored) const;
    // Changes the home, which starts a move.
    void set_home(Entry& entry, const cluster::Topic& partition, std::uint32_t home);
    // Removes the online stores from the former ones.
    void drop_online_stores(StoredPlacement& stored) const;
    // Returns the store that takes the directory's new partitions, or nothing if it is offline.
    std::optional<std::uint32_t> store_in(std::uint32_t directory) const;

    const cluster::NodeId self_;
    const bool has_several_stores_;
    const std::uint32_t directories_;
    std::atomic<std::uint64_t> version_ = 0;
    std::atomic<std::uint64_t> recorded_version_ = 0;
    std::atomic<std::uint32_t> failure_count_ = 0;
    std::atomic<bool> is_recording_ = false;
    std::optional<std::uint32_t> left_failures_;  // Only the main loop uses it.

    mutable std::mutex mutex_;  // It guards the rest.
    std::vector<StorePlace> stores_;
    std::vector<replica_store::DiskLevel> levels_;  // It has one element per store.
    PartitionSpread spread_;
    std::map<cluster::TopicId, Entry> entries_;
    std::map<cluster::TopicId, std::optional<MoveBacklog>> moving_;
};

}  // namespace walrus::member
