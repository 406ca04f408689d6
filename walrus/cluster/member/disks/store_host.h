// StoreHost: drives one shard's part of one store on the shard's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "walrus/base/ring_queue.h"
#include "walrus/cluster/member/disks/disk_probe.h"
#include "walrus/cluster/member/disks/wal_driver.h"
#include "walrus/cluster/member/jobs.h"
#include "walrus/cluster/member/member.h"
#include "walrus/cluster/store/store.h"

namespace walrus::member {

// The parts of a shard that its stores use.  All references must outlive them.
struct StoreContext {
    const MemberOptions& options;
    net::Loop& loop;
    Jobs& jobs;
    const cluster::ClusterState& state;
    std::function<void()> work = {};  // It calls SegmentHost::work() immediately.
    std::function<void()> wake = {};  // It calls SegmentHost::work() soon.
    std::function<void(const cluster::DiskWrite&)> on_submit = {};
};

// Used on the loop.  The jobs must be stopped before it is destroyed.
class StoreHost {
public:
    StoreHost(const StoreContext& context, std::unique_ptr<replica_store::ReplicaStore> store);

    replica_store::ReplicaStore& store() const { return *store_; }
    WalDriver& driver() { return driver_; }
    // Returns the first error after which the store cannot continue.
    Status status() const { return maintenance_ ? store_->status() : maintenance_; }

    // Returns the outcome of the last probe of the disk.
    const Status& probe_status() const { return probe_.status(); }

    // A store may wait for its disk when it gets more than its ring holds, and the loop must not.
    // So the writes beyond a part of the ring wait here, in order.
    void write(cluster::DiskWrite write);
    // Passes the waiting writes on, and starts the syncs that promises wait for.
    void submit();
    // Returns the writes that have become durable.  The result is valid until the next call.
    const std::vector<replica_store::Done>& take_done();
    // Returns true if the disk is full and further appends would fill the memory.
    bool holds_too_much() const {
        return store_->out_of_space() &&
               held_bytes_ > store_->options().ring_size_bytes / store_->part_count();
    }

    // With Threading::kInline, nothing becomes durable without flush().
    void flush();
    // Returns true if another flush() would achieve something before the next tick.
    bool wants_flush() const { return is_unsynced() && !is_delayed_ && !store_->out_of_space(); }

    void tick(const cluster::SegmentNode& node);
    // Measures the disk.  Call it once per tick.
    cluster::DiskStatus watch(bool wants_probes);
    // kNoSpace: the limit of segment replicas is reached in that durability class.
    Status check_capacity(cluster::Durability durability) const;
    // Fails with kNoSpace while the disk takes no records of producers.
    Status check_disk_budget() const;
    // Returns how many further bytes of producers may wait for this part of the store.
    std::uint64_t admissible_bytes() const;
    // Counts bytes that have reached a WAL, and passes them on to the budget now and then.
    void count_written(std::uint64_t size_bytes) {
        unbudgeted_bytes_ += size_bytes;
        if (unbudgeted_bytes_ >= store_->options().file_size_bytes / 32) advance_budget();
    }

private:
    enum class Capacity : std::uint8_t { kAvailable, kLow, kExhausted };

    bool is_inline() const { return store_->options().threading == wal::Threading::kInline; }
    bool is_unsynced() const { return is_inline() && written_bytes_ > store_->deferred_bytes(); }
    // Passes waiting writes to the store, while its ring has space.
    bool store_accepts_writes() const;
    void write_to_store(cluster::DiskWrite&& write, std::uint64_t size);
    void write_held();
    void advance_budget();
    // Lets removals and promises overtake the writes that wait for disk space.
    void submit_urgent_writes();
    // Starts a sync of a weaker WAL in a job, if a promise waits for one.
    void sync_promises();
    // Logs how close the limit of replicas is.  At the limit it frees the empty sealed replicas.
    void watch_capacity();
    // Frees the space of removed replicas.
    void maintain();
    // Writes the next checkpoint in a job, if one is due.
    void write_checkpoint(const cluster::SegmentNode& node);

    const StoreContext& context_;
    const std::unique_ptr<replica_store::ReplicaStore> store_;
    WalDriver driver_;
    DiskProbe probe_;
    RingQueue<cluster::DiskWrite> held_;
    std::uint64_t held_bytes_ = 0;
    std::uint64_t written_bytes_ = 0;  // The cost of the store's writes that are not durable yet.
    std::uint64_t unbudgeted_bytes_ = 0;
    std::uint64_t ticks_ = 0;
    Capacity logged_capacity_ = Capacity::kAvailable;
    bool is_delayed_ = false;  // MemberOptions::may_flush has held back the last flush.
    Status maintenance_;
};

}  // namespace walrus::member
