// ReplicaMover: brings a shard's replicas to the home of their partition (replica_placement.h).
//
// It has the leader roll an open segment, and copies one sealed replica at a time.  The original is
// removed once the copy is durable and has the segment's hash, so a crash leaves a complete one.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "walrus/cluster/member/disks/shard_stores.h"
#include "walrus/cluster/segments/segment_node.h"

namespace walrus::member {

// Used on the shard's loop.  After each call, SegmentHost::work() must follow.
class ReplicaMover {
public:
    // All references must outlive the mover.
    struct Parts {
        const MemberOptions& options;
        const cluster::ClusterState& state;
        cluster::SegmentNode& node;
        ShardStores& stores;
        ReplicaPlacement& placement;
        Jobs& jobs;
        std::function<void()> wake = {};
        std::function<void(const cluster::SegmentKey&, const Error&)> on_read_error = {};
        std::uint64_t bytes_per_tick = 0;  // 0 means no limit.
    };
    explicit ReplicaMover(Parts parts) : parts_(std::move(parts)) {}

    void tick();
    // A write of ShardStores::write_own() has become durable.
    void on_durable(std::uint64_t ticket);
    // Abandons the running copy, which is started again later.
    void cancel();
    // Must precede each write of the segment protocol, which would make the copy outdated.
    void before_write(const cluster::SegmentKey& key) {
        if (copy_ && copy_->key == key) cancel();
    }

private:
    struct Copy {
        cluster::SegmentKey key = {};
        std::uint32_t from = 0;
        cluster::Durability durability = cluster::Durability::kDisk;
        cluster::Mark sealed_end = {};
        cluster::Mark copied = {};
        std::uint64_t awaited_ticket = 0;  // It is 0 unless a write is in flight.
        bool is_reading = false;
    };

    // Returns true if `home_` has the space and the capacity for another replica.
    bool can_take(cluster::Durability durability) const;
    // Cancels the copy if its partition has got another home, or if the target disk is full.
    void check_target(const Copy& copy);
    // Cancels the copy, and lets no other copy to `home_` start for a while.
    void pause_for_space();
    // Starts the next read, the next copy or the plan of the next partition, as the rate allows.
    void advance();
    // Queues the partition's replicas that can be copied now, or finishes its move.
    void plan(cluster::TopicId id);
    // Starts a copy, unless the replica has changed since it was queued.
    void begin_copy(const cluster::SegmentKey& key);
    // These two copy the next batches.  The read runs in a job.
    void read_piece(Copy& copy);
    void write_piece(Copy& copy, replica_store::Found found);
    // Verifies the complete copy, and lets it replace the original.
    void finish_copy(const Copy& copy);
    // Abandons the copy of a replica that cannot be read.
    void on_read_failure(cluster::SegmentKey key, const Error& error);

    const Parts parts_;
    cluster::TopicId partition_ = 0;  // The pass over the moving partitions has reached it.
    std::uint32_t home_ = 0;          // The replicas in `queue_` go there.
    MoveBacklog backlog_;
    std::deque<cluster::SegmentKey> queue_;
    std::optional<Copy> copy_;
    std::uint64_t copies_ = 0;  // It counts the copies that were begun.
    std::set<cluster::SegmentKey> unreadable_;
    std::map<std::uint32_t, std::uint64_t>
        paused_until_;  // A store takes no copy before that tick.
    std::uint64_t ticks_ = 0;
    std::int64_t budget_bytes_ = 0;
    std::uint32_t plans_left_ = 0;  // In this tick.
    std::uint32_t pause_ticks_ = 0;
};

}  // namespace walrus::member
