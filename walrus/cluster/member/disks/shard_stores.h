// ShardStores: one shard's part of each store of the broker.  It sends each write to the store of
// its replica, and takes a store out of use when that fails.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "walrus/cluster/member/disks/replica_placement.h"
#include "walrus/cluster/member/disks/store_host.h"

namespace walrus::member {

// Used on the shard's loop.  Stores are named by their numbers.  Store 0 is always online.
class ShardStores {
public:
    // `placement` must outlive this object.
    ShardStores(StoreContext context, StoreParts parts, ReplicaPlacement& placement);

    struct Restored {
        std::map<cluster::SegmentKey, cluster::RestoredReplica> active = {};
        std::vector<cluster::RetiredReplica> retired = {};  // They are sorted by their keys.
    };
    // Returns what the stores have recovered.  An interrupted move, or a disk that has returned,
    // can leave a replica in two stores.  The complete or else the longer one is kept.  Call it
    // once, first.
    Restored restore();

    // --- finding ---
    const std::vector<StoreHost*>& online() const { return online_; }
    // Returns the stores that have been opened, including those that have failed since.
    std::vector<const StoreHost*> opened() const;
    StoreHost& at(std::uint32_t number) const { return *hosts_[number]; }
    std::size_t size() const { return hosts_.size(); }
    // Returns the online store that has the replica, or that has been given a write for it.
    std::optional<std::uint32_t> store_with(const cluster::SegmentKey& key) const;
    // Returns the replica's store.  If it has none, it returns the one that would take it, or else
    // store 0.
    StoreHost& host_of(const cluster::SegmentKey& key) const {
        return hosts_.size() == 1 ? *hosts_.front() : at(store_for(key).value_or(0));
    }
    // Returns true if no online store has the replica, and an offline one may have it.
    bool is_lost(const cluster::SegmentKey& key) const;

    // --- the writes of the segment protocol ---
    // The first write of a replica waits until its partition has a recorded and online home.
    void write(cluster::DiskWrite write);
    void submit();
    bool has_done() const;
    // Reports the writes that have become durable.  Those of write_own() go to `on_own`.
    using OnDone = std::function<void(const replica_store::Done&)>;
    void take_done(const OnDone& on_done, const OnDone& on_own);
    // Takes the failed stores offline.  Returns true if there were any: the writes of the replicas
    // that are lost with them are discarded.  Fails if the broker cannot continue.
    Result<bool> drop_failed_stores();

    // --- for moves ---
    bool has_writes(const cluster::SegmentKey& key) const { return in_flight_.contains(key); }
    // Writes to a second replica of the segment, which store_with() ignores.  Returns the ticket.
    std::uint64_t write_own(std::uint32_t number, cluster::DiskWrite write);
    // Makes the second replica the one that counts, and removes the first one.
    void switch_to(const cluster::SegmentKey& key, std::uint32_t from, std::uint32_t to);
    void remove_ignored(const cluster::SegmentKey& key, std::uint32_t number);
    // Returns true if a replica of the partition is being copied or removed.
    bool has_ignored(cluster::TopicId id) const;

private:
    struct InFlight {
        std::uint32_t store = 0;
        std::uint64_t last_ticket = 0;
    };
    using Ignored = std::pair<cluster::SegmentKey, std::uint32_t>;

    bool is_online(std::uint32_t number) const;
    // Returns the store for the replica's next write, or nothing if that has to wait.
    std::optional<std::uint32_t> store_for(const cluster::SegmentKey& key) const;
    void write_to(std::uint32_t number, cluster::DiskWrite write);
    void take_offline(std::uint32_t number);

    const StoreContext context_;
    ReplicaPlacement& placement_;
    std::vector<std::unique_ptr<StoreHost>> hosts_;  // A store that was not opened has none.
    std::vector<StoreHost*> online_;
    std::vector<std::uint32_t> offline_;
    std::uint32_t known_failures_ = 0;

    // The rest is used only with several stores.
    std::map<cluster::SegmentKey, InFlight> in_flight_;
    std::map<cluster::SegmentKey, std::vector<cluster::DiskWrite>> homeless_;
    std::map<Ignored, std::uint64_t> ignored_;  // The value is the ticket of its removal, or 0.
    std::uint64_t last_own_ticket_;
};

}  // namespace walrus::member
