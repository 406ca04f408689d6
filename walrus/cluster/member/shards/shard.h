// Shard: the segments and the storage of the partitions that one event loop owns.
#pragma once

#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "walrus/cluster/member/shards/storage_status.h"
#include "walrus/cluster/member/wake.h"
#include "walrus/cluster/metadata/partial_state.h"
#include "walrus/cluster/metadata/placement.h"

namespace walrus::member {

// What only the main loop finds out.  It is sent with every tick, and when it changes abruptly.
struct ClusterFacts {
    cluster::NodeId controller = cluster::kNobody;
    std::vector<cluster::NodeId> voters = {};
    std::vector<cluster::NodeId> unreachable = {};
    std::vector<cluster::NodeId> newcomers = {};
    std::vector<std::pair<cluster::NodeId, cluster::NodeId>> lagging = {};  // Leader and follower.
    cluster::BrokerConditions conditions = {};
    bool wants_disk_probes = false;
    bool is_metadata_log_full = false;
    bool is_tracing = false;
};

// Everything that a shard keeps about the cluster arrives in these updates, in the order of the
// log.
struct ShardUpdate {
    cluster::StateUpdate state = {};
    bool is_snapshot = false;                        // `state` replaces all earlier metadata.
    std::shared_ptr<const ClusterFacts> facts = {};  // An update with facts has nothing else.
    // Lists compaction output in `state` that another shard stores.
    std::vector<cluster::TopicId> foreign = {};
    cluster::SegmentKey changed = {};  // The partition and segment that the command named, or 0.
};

// The functions that a shard's messages call on the main loop.
struct MainLoopServices {
    PartitionHost* host = nullptr;
    std::function<LockedNotes()> lock_notes = {};  // Unlike the rest, it is called on any loop.
    std::function<void(cluster::Message)> step = {};
    std::function<void(cluster::CommandBody)> propose_once = {};
    std::function<void(net::PeerId, const Error&)> on_bad_frame = {};
    std::function<void(const Error&)> fail = {};
};

// It is created, used and destroyed on its own loop.  All references must outlive it.
class Shard final : public PartitionHost {
public:
    Shard(const MemberOptions& options, net::Loop& loop, net::Mailbox& to_shard,
          net::Mailbox& to_main, const MainLoopServices& main);
    ~Shard() override;
    Shard(const Shard&) = delete;
    Shard& operator=(const Shard&) = delete;
    Shard(Shard&&) = delete;
    Shard& operator=(Shard&&) = delete;

    // Returns the function that the shard's store must call as `on_progress`.
    std::function<void()> waker() const {
        return [wake = wake_] { (*wake)(); };
    }
    void open(SegmentHostOptions options, StoreParts parts, ReplicaPlacement& placement);
    // Starts with the whole of the shard's metadata.
    void start(ShardUpdate metadata);
    void set_watcher(std::unique_ptr<MemberWatcher> watcher) { watcher_ = std::move(watcher); }
    // Makes everything durable and stops.
    Status close();
    SegmentHost& segments() { return *segments_; }

    void receive(net::PeerId from, const Payload& frame);

    // --- messages of the main loop ---
    void tick(std::uint64_t wall_ms, cluster::RepairShares shares);
    void update_metadata(std::vector<ShardUpdate>& updates);
    void step(cluster::Message message);

    // --- PartitionHost ---
    LockedNotes lock_notes() const override { return main_.lock_notes(); }
    cluster::NodeId controller() const override;
    std::vector<cluster::NodeId> voters() const override;
    bool is_unreachable(cluster::NodeId node) const override;
    bool is_lagging(cluster::NodeId leader, cluster::NodeId follower) const override;
    bool is_newcomer(cluster::NodeId node) const override;
    void propose(cluster::CommandBody body, ProposeCallback done) override;
    void read_barrier(std::function<void(Status)> done) override;
    void call(cluster::NodeId to, std::string request, std::uint64_t timeout_ms,
              CallCallback done) override;
    void read(cluster::TopicId topic, Offset from, std::uint64_t max_bytes,
              ReadCallback done) override;

private:
    bool is_running() const override { return is_running_; }
    bool is_metadata_log_full() const override { return facts_.is_metadata_log_full; }
    void set_facts(ClusterFacts facts);
    void replace_metadata(ShardUpdate metadata);
    void load_metadata(ShardUpdate metadata);
    // Carries out the effects of all input so far, and then notifies the callers and the watcher.
    void work();
    void send_to_main(SegmentEffects& effects);
    void send_trace();
    void stop();

    const MemberOptions& options_;
    net::Loop& loop_;
    net::Mailbox& to_main_;
    const MainLoopServices& main_;
    std::unique_ptr<MemberWatcher> watcher_;  // It outlives the callbacks in the members below.
    net::RemoteCallbacks callbacks_;
    cluster::ClusterState state_;
    std::set<cluster::TopicId> foreign_;
    ClusterFacts facts_;
    Trace trace_;
    const std::shared_ptr<Wake> wake_;
    Jobs jobs_;
    std::unique_ptr<SegmentHost> segments_;
    SegmentEffects effects_;
    std::set<cluster::TopicId> changed_;  // The watcher has not been notified of these yet.
    bool is_running_ = false;
};

}  // namespace walrus::member
