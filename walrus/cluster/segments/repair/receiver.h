// RepairReceiver: copies sealed segments to this broker, a few at a time.
//
//   request() -> queued -> copying from one source -> proposed as a replica -> finished
//                  ^----------+  the source failed, and another source is left
//
// The segments with the fewest live replicas start first.  The next copy starts as soon as a copy
// ends.  The receiver does not rely on the controller to limit its requests, because a controller
// of an older release requests all missing replicas at once.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "walrus/cluster/segments/repair/throttle.h"
#include "walrus/cluster/segments/replica.h"
#include "walrus/cluster/segments/sealing/tail_copier.h"

namespace walrus::cluster {

// Used by one thread at a time.  `state` must outlive the receiver.
class RepairReceiver {
public:
    // What the receiver needs of its broker.
    struct Host {
        ReplicaId self = {};
        BootId boot = 0;
        // Returns the broker's replica of a segment, or null.
        std::function<const Replica*(const SegmentKey&)> find;
        // Returns the replica to copy into, or null if the segment must not be copied now.
        std::function<const Replica*(const SegmentKey&, const Segment&)> prepare;
        // Removes what an abandoned copy has stored.
        std::function<void(const SegmentKey&)> discard;
        // Returns how many bytes copies may still write to the replica's disk.
        std::function<std::uint64_t(const SegmentKey&)> headroom;
    };

    RepairReceiver(const RepairOptions& options, const ClusterState& state, Host host);

    // Queues a copy.  If the queue is full, the least urgent copy is dropped.
    void request(const SegmentKey& key, Output& out);
    // Returns true while a copy is queued or running.  The broker must keep the replica then, even
    // if the metadata does not name it, because a proposal that names it may still be applied.
    bool contains(const SegmentKey& key) const {
        return running_.contains(key) || queued_.contains(key);
    }

    void on(NodeId from, const AppendReply& reply, Output& out);
    void on(NodeId from, const ReadReply& reply, Output& out);
    // Ends or proposes the copy of a segment that a command has changed.  tick() notices deleted
    // segments, and changes that came with a snapshot.
    void update(const SegmentKey& key, Output& out);
    void tick(Output& out, std::uint32_t shards = 1);  // `shards` share the rate limit.

    RepairTraffic traffic() const;
    std::uint64_t timeouts() const { return timeouts_; }

private:
    struct Queued {
        std::size_t live_replicas = 0;
        std::size_t lane = 0;
        std::vector<NodeId> failed_sources = {};
        bool is_for_reassignment = false;
    };
    struct Running {
        TailCopier copier;
        Queued origin;
        std::uint64_t held_bytes = 0;      // Its share of Lane::bytes, until the data is complete.
        std::uint64_t expected_bytes = 0;  // Charged to the throttle for the requested piece.
        bool waits_for_budget = false;
        Index proposed_version = 0;  // The segment's version in the last proposal, or 0.
        std::uint64_t propose_tick = 0;
        std::uint64_t propose_wait_ticks = 0;
    };
    using RunningMap = std::map<SegmentKey, Running>;
    // Lane 1 has the partitions with throttled replicas, and lane 0 has all others.
    struct Lane {
        std::set<std::pair<std::size_t, SegmentKey>> queue;  // Ordered by live replicas.
        std::size_t running = 0;
        std::uint64_t bytes = 0;
    };

    void enqueue(const SegmentKey& key, const Segment& segment, std::vector<NodeId> failed_sources);
    // Starts queued copies while their lanes have space.
    void start_queued(Output& out);
    void start(const SegmentKey& key, const Segment& segment, Queued origin, Output& out);
    // Returns the live replica that serves the fewest copies, or null if none is left.
    const ReplicaId* choose_source(const Segment& segment, const std::vector<NodeId>& failed);
    // Takes the next step of a copy, which may remove it from `running_`.
    void advance(RunningMap::iterator at, Output& out);
    // Requests the next piece, or puts the copy into `waiting_for_budget_`.
    void read_piece(const SegmentKey& key, Running& copy, Output& out);
    void propose(const SegmentKey& key, const Segment& segment, Running& copy, Output& out);
    // Returns true if the copy belongs to a reassignment that no longer needs it.
    bool is_cancelled(const SegmentKey& key, const Queued& origin) const;
    bool has_failed(const Running& copy, const Segment& segment) const;
    void remove(RunningMap::iterator at);

    const RepairOptions options_;
    const ClusterState& state_;
    const Host host_;
    RepairThrottle throttle_;
    std::map<SegmentKey, Queued> queued_;
    RunningMap running_;
    std::array<Lane, 2> lanes_;
    std::vector<SegmentKey> waiting_for_budget_;  // The longest waiting copy comes first.
    std::map<NodeId, std::size_t> copies_by_source_;
    std::size_t source_rotation_ = 0;
    std::uint64_t received_bytes_ = 0;
    std::uint64_t timeouts_ = 0;
    std::uint64_t ticks_ = 0;
};

}  // namespace walrus::cluster
