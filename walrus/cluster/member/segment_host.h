// SegmentHost: the records of a node, SegmentNode with its stores, driven on the loop.
//
// The order of effects is that of cluster/segments/segment_node.h.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "walrus/base/ticket_table.h"
#include "walrus/cluster/member/disks/replica_mover.h"
#include "walrus/cluster/member/disks/shard_stores.h"
#include "walrus/cluster/member/jobs.h"
#include "walrus/cluster/member/member.h"
#include "walrus/cluster/member/trace.h"
#include "walrus/cluster/segments/segment_node.h"
#include "walrus/cluster/store/store.h"
#include "walrus/net/peers/transport.h"

namespace walrus::member {

// An encoded message for another broker.
struct SegmentFrame {
    cluster::NodeId to = cluster::kNobody;
    bool is_control = false;  // It must not wait behind records.
    std::vector<Payload> front = {};
    std::string rest = {};
};
void send_frame(net::FrameSender& transport, SegmentFrame frame);

struct SegmentHostOptions {
    cluster::SegmentNodeOptions node;  // The host fills in what it learns from its stores.
    // So long a confirmation is waited for; who is cut off never gets it.
    std::uint64_t confirm_ticks = 40;
    std::function<void(SegmentFrame)> send;
    Trace* trace = nullptr;  // It outlives the host.
};

// What work() leaves to its caller.
struct SegmentEffects {
    struct Appended {
        AppendCallback done;
        cluster::AppendDone result;
    };
    std::vector<cluster::CommandBody> proposals = {};
    std::vector<Appended> appended = {};                // To this node's own callers,
    std::vector<std::function<void()>> answers = {};    // and to those of them that have read.
    std::vector<cluster::SegmentKey> readable = {};     // Copies of which more can be read.
    std::vector<cluster::Message> between_shards = {};  // As in cluster::Output.

    // Keeps the memory.
    void clear() {
        proposals.clear();
        appended.clear();
        answers.clear();
        readable.clear();
        between_shards.clear();
    }
};

// All on the loop.  After calls that may cause effects, work() must follow.
class SegmentHost {
public:
    // All references outlive the host.
    SegmentHost(SegmentHostOptions options, StoreContext context, StoreParts parts,
                ReplicaPlacement& placement);
    // Matches the stored replicas with the metadata.  Until then, only disk() may be used.
    void start();
    // These two forward to the WalDriver of each store.
    void pause_driving();
    void stop_driving();

    void tick(std::uint64_t wall_ms);
    // Measures this shard's disks for disk_status().  Call it once per tick.
    void watch_disk(bool wants_probes);
    cluster::DiskStatus disk_status() const { return disk_status_; }
    // Returns the directory of the store with the longest stall.
    const std::string& slowest_store() const { return slowest_->store().options().directory; }
    void set_broker_disk_status(cluster::DiskStatus worst) { node_->set_disk_status(worst); }
    void set_voters(const std::vector<cluster::NodeId>& voters) { node_->set_voters(voters); }
    void note_snapshot_progress() { node_->note_snapshot_progress(); }
    void set_conditions(const cluster::BrokerConditions& all) { node_->set_conditions(all); }
    void report_disks(const cluster::DiskReport& report) { node_->report_disks(report); }
    // kCorruption: no message of `from`; it was dropped.
    Status receive(net::PeerId from, const Payload& frame);
    // Takes a message of another shard of this broker.
    void step(cluster::Message message);
    void share_repair_rates(cluster::RepairShares shares) { node_->share_repair_rates(shares); }
    void metadata_changed(const cluster::CommandResult& result) { node_->metadata_changed(result); }
    void expect_restart() { node_->expect_restart(); }
    void metadata_replaced() { node_->metadata_replaced(); }
    void node_lost(cluster::NodeId node) { node_->node_lost(node); }
    void transfer(cluster::TopicId topic, cluster::NodeId to) { node_->transfer(topic, to); }
    void count_fetched(cluster::TopicId id, std::uint64_t size) { node_->count_fetched(id, size); }
    cluster::RepairPlanner& repair_planner() { return node_->repair_planner(); }
    void set_controller(bool active) { node_->set_controller(active); }
    // Does all that can be done now.  An error: the node cannot go on.
    Status work(SegmentEffects& effects);

    void append(cluster::TopicId topic, cluster::Batch batch, AppendCallback done);
    std::optional<Offset> append_now(cluster::TopicId topic, const cluster::Batch& batch);
    void confirm_read(cluster::TopicId topic, ConfirmCallback done);
    // Returns this broker's replica of the partition's last segment, or null unless it is sound.
    const cluster::Replica* last_replica(cluster::TopicId id) const;
    Offset readable_end(cluster::TopicId topic) const;
    void read(cluster::TopicId topic, Offset from, std::uint64_t max_bytes, ReadCallback done);
    std::vector<TimedStretch> times(cluster::TopicId topic) const;
    // Verifies a piece of a replica on the disk, and starts its repair if it is corrupt.
    void scrub(const ScrubRequest& request, ScrubCallback done);

    // Returns the broker's disk id, which stands for all of its stores.
    cluster::DiskId disk() const { return stores_.at(0).store().disk(); }
    const cluster::SegmentNode& node() const { return *node_; }
    const ShardStores& stores() const { return stores_; }
    // Returns true while the store of the partition's last segment waits for disk space.
    bool out_of_space(const cluster::Topic& partition) const {
        return full_stores_ > 0 && last_host(partition).store().out_of_space();
    }
    // Fails with kNoSpace if the partition's records would go to a full disk of this broker, or if
    // the ack quorum needs a follower with a full disk.
    Status check_disk_budget(const cluster::Topic& partition) const;
    // Returns true if a store has run out of space since the last call.
    bool take_space_loss() {
        return std::exchange(reported_full_stores_, full_stores_) < full_stores_;
    }
    // kNoSpace: some store has reached the limit of segment replicas in that durability class.
    Status check_capacity(cluster::Durability durability) const;
    // kNoSpace: an append would start a segment replica in a store that has reached the limit.
    Status check_capacity(const cluster::Topic& partition) const;
    std::uint64_t cold_reads() const { return cold_reads_; }

    // These two forward to the StoreHost of each store.
    void flush();
    bool wants_flush() const;
    Status close();

private:
    void take_output(SegmentEffects& effects);
    void send(const std::vector<cluster::Message>& messages);
    void report_durable(const replica_store::Done& done);
    // Notices failed stores.  An error means that the broker cannot continue.
    Status check_stores();
    const StoreHost& last_host(const cluster::Topic& partition) const {
        return stores_.host_of({partition.id, partition.last().number});
    }
    replica_store::ReplicaStore& store_of(const cluster::SegmentKey& key) const {
        return stores_.host_of(key).store();
    }
    // The offset of a length of a segment; nothing: the segment is gone, or nobody looks.
    std::optional<Offset> traced(const cluster::SegmentKey& key, std::uint64_t length) const;
    void trace_write(const cluster::DiskWrite& write) const;
    void trace_copy(const cluster::Message& message) const;
    // Returns true if the message would start a replica for which there is no capacity.
    bool exceeds_capacity(const cluster::Message& message) const;
    // Returns true if the message has records for a full disk that must not use its reserve.
    bool exceeds_disk_budget(const cluster::Message& message) const;
    // Returns how many unacknowledged bytes this shard may have for partitions like this one, or
    // nothing if no follower of the partition has a low disk.
    std::optional<std::uint64_t> low_follower_window(cluster::TopicId id) const;
    void read_for_peer(const cluster::DiskRead& request);
    void answer(const std::vector<cluster::AppendDone>& dones, SegmentEffects& effects);
    void answer(const std::vector<cluster::ReadDone>& dones, SegmentEffects& effects);
    void give_up_confirms(SegmentEffects& effects);
    // Has the replica repaired if a read of `store` has found it corrupt.
    void note_damage(const replica_store::ReplicaStore& store, const cluster::SegmentKey& key,
                     const Error& error);
    void note_readable(SegmentEffects& effects);
    // Lets the read cache grow for a while, unless the partition is a coordinator log.  Only a new
    // leader reads such a log, and only once.
    void want_read_cache(cluster::TopicId id);
    // Of this node's copy.  A copy learns late what is committed; its leader knows at once.
    std::uint64_t readable_length(const cluster::SegmentKey& key) const;

    const SegmentHostOptions options_;
    const MemberOptions& member_;
    const cluster::ClusterState& state_;
    Jobs& jobs_;
    const std::function<void()> wake_;
    ReplicaPlacement& placement_;
    ShardStores stores_;
    cluster::DiskStatus disk_status_;
    const StoreHost* slowest_ = &stores_.at(0);
    std::size_t full_stores_ = 0;
    std::size_t reported_full_stores_ = 0;
    bool has_full_disk_ = false;  // Some store's budget was used up at the last work().
    // append() accepts this many bytes until the next work(), so that a burst spares the reserve.
    std::uint64_t admissible_bytes_ = UINT64_MAX;
    std::uint64_t low_follower_bytes_ = 0;  // The part of low_follower_window() that is in use.
    std::unique_ptr<cluster::Output> spare_output_;  // Memory for the next output.
    std::unique_ptr<cluster::SegmentNode> node_;
    std::optional<ReplicaMover> mover_;
    std::uint64_t ticks_ = 0;
    std::uint64_t cold_reads_ = 0;
    bool has_wanted_cache_ = false;  // During this tick.

    TicketTable<AppendCallback> appends_;
    std::uint64_t last_confirm_ = 0;
    struct Confirm {
        cluster::TopicId topic = 0;
        std::uint64_t tick = 0;
        ConfirmCallback done = {};
    };
    std::map<std::uint64_t, Confirm> confirms_;  // The oldest first.

    std::vector<cluster::SegmentKey> touched_;  // Since note_readable().
    // The replicas of consecutive partitions get consecutive buckets.
    struct KeyHash {
        std::size_t operator()(const cluster::SegmentKey& key) const noexcept {
            constexpr std::size_t kSegmentStride = 1'000'003;
            return key.topic + key.segment * kSegmentStride;
        }
    };
    std::unordered_map<cluster::SegmentKey, std::uint64_t, KeyHash> readable_;
};

}  // namespace walrus::member
