// SegmentHost: the records of a node, SegmentNode with its store, driven on the loop.
//
// The order of effects is that of cluster/segments/segment_node.h.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "walrus/base/ring_queue.h"
#include "walrus/base/ticket_table.h"
#include "walrus/cluster/member/health/disk_probe.h"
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
void send_frame(net::Transport& transport, SegmentFrame frame);

struct SegmentHostOptions {
    cluster::SegmentNodeOptions node;  // `disk` is given to start().
    // So long a confirmation is waited for; who is cut off never gets it.
    std::uint64_t confirm_ticks = 40;
    std::function<void(SegmentFrame)> send;
    std::function<void()> wake;  // A job has left something for work().
    Trace* trace = nullptr;      // It outlives the host.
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
    SegmentHost(SegmentHostOptions options, std::unique_ptr<replica_store::ReplicaStore> store,
                const cluster::ClusterState& state, Jobs& jobs);
    // Matches the stored replicas with the metadata.  Until then, only disk() and store() may be
    // used.  `disk` is the broker's disk id, which all of its shards share.
    void start(cluster::DiskId disk);

    void tick(std::uint64_t wall_ms);
    // Measures this shard's disk for disk_status().  Call it once per tick.
    void watch_disk(bool wants_probes);
    cluster::DiskStatus disk_status() const { return disk_status_; }
    void set_broker_disk_status(cluster::DiskStatus worst) { node_->set_disk_status(worst); }
    void set_voters(const std::vector<cluster::NodeId>& voters) { node_->set_voters(voters); }
    void set_conditions(const cluster::BrokerConditions& all) { node_->set_conditions(all); }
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

    cluster::DiskId disk() const { return store_->disk(); }
    const cluster::SegmentNode& node() const { return *node_; }
    const replica_store::ReplicaStore& store() const { return *store_; }
    replica_store::ReplicaStore& store() { return *store_; }
    bool out_of_space() const { return store_->out_of_space(); }
    // kNoSpace: the limit of segment replicas is reached in that durability class.
    Status check_capacity(cluster::Durability durability) const;
    std::uint64_t cold_reads() const { return cold_reads_; }

    // ReplicaStore::start_driving() and so on; work() drives it.
    bool start_driving() { return store_->start_driving(); }
    void stop_driving() { store_->stop_driving(); }
    int event_fd() const { return store_->event_fd(); }
    bool waits_for_room() const { return store_->waits_for_room(); }

    // Something waits for the disk, with Threading::kInline for flush().
    const std::string& directory() const { return store_->options().directory; }
    bool unsynced() const { return written_bytes_ > store_->deferred_bytes(); }
    // A full disk is no error.
    Status flush();
    Status close() { return store_->close(replica_store::trusted_by(*node_)); }

private:
    void take_output(SegmentEffects& effects);
    void send(const std::vector<cluster::Message>& messages);
    void write(cluster::DiskWrite write);
    void write_held();
    Status report_durable();
    // The offset of a length of a segment; nothing: the segment is gone, or nobody looks.
    std::optional<Offset> traced(const cluster::SegmentKey& key, std::uint64_t length) const;
    void trace_write(const cluster::DiskWrite& write) const;
    void trace_copy(const cluster::Message& message) const;
    // Returns true if the message would start a replica for which there is no capacity.
    bool exceeds_capacity(const cluster::Message& message) const;
    // Logs how close the limit of replicas is.  At the limit it frees the empty sealed replicas.
    void watch_capacity();
    void sync_promises();
    Status maintain();
    void read_for_peer(const cluster::DiskRead& request);
    void write_checkpoint();
    void answer(const std::vector<cluster::AppendDone>& dones, SegmentEffects& effects);
    void answer(const std::vector<cluster::ReadDone>& dones, SegmentEffects& effects);
    void give_up_confirms(SegmentEffects& effects);
    // What a read met; the node repairs it.
    void note_damage(const cluster::SegmentKey& key, const Error& error);
    void note_readable(SegmentEffects& effects);
    // Of this node's copy.  A copy learns late what is committed; its leader knows at once.
    std::uint64_t readable_length(const cluster::SegmentKey& key) const;
    // While the other copies acknowledge, what waits here for space must not fill the memory.
    bool holds_too_much() const {
        return store_->out_of_space() &&
               held_bytes_ > store_->options().ring_size_bytes / store_->part_count();
    }

    const SegmentHostOptions options_;
    const cluster::ClusterState& state_;
    Jobs& jobs_;
    const std::unique_ptr<replica_store::ReplicaStore> store_;
    DiskProbe probe_{*store_->options().env, store_->options().directory, jobs_};
    cluster::DiskStatus disk_status_;
    std::unique_ptr<cluster::Output> spare_output_;  // Memory for the next output.
    std::unique_ptr<cluster::SegmentNode> node_;
    std::uint64_t ticks_ = 0;
    std::uint64_t maintained_tick_ = 0;

    // The store may wait for the disk when it gets more than its ring holds, and the loop must not:
    // beyond a part of the ring, writes wait here.
    RingQueue<cluster::DiskWrite> held_;
    std::uint64_t held_bytes_ = 0;
    std::uint64_t written_bytes_ = 0;  // What writes cost that the store has and are not durable.
    std::uint64_t cold_reads_ = 0;
    enum class Capacity : std::uint8_t { kAvailable, kLow, kExhausted };
    Capacity logged_capacity_ = Capacity::kAvailable;

    TicketTable<AppendCallback> appends_;
    std::uint64_t last_confirm_ = 0;
    struct Confirm {
        cluster::TopicId topic = 0;
        std::uint64_t tick = 0;
        ConfirmCallback done = {};
    };
    std::map<std::uint64_t, Confirm> confirms_;  // The oldest first.

    std::vector<cluster::SegmentKey> touched_;  // Since note_readable().
    std::map<cluster::SegmentKey, std::uint64_t> readable_;
};

}  // namespace walrus::member
