// ShardSet: the main loop's side of a broker's other shards.
//
// It sends them their metadata and ticks, and serves their requests.  There may be none.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <vector>

#include "walrus/cluster/member/raft_host.h"
#include "walrus/cluster/member/shards/frame_router.h"
#include "walrus/cluster/member/shards/shard.h"
#include "walrus/cluster/member/shards/shard_map.h"

namespace walrus::member {

// Used on the main loop.  Only open(), close() and the destructor wait for other loops.
class ShardSet {
public:
    // All references must outlive the set.
    struct Parts {
        const MemberOptions& options;
        net::Loop& loop;
        net::Transport& transport;
        const cluster::ClusterState& state;
        ReplicaPlacement& placement;
        const RaftHost& raft;
        Wake& wake;
        cluster::BootId boot = 0;
        std::function<void(cluster::CommandBody)> propose_once = {};
        // It gives a segment message to the main shard.
        std::function<void(net::PeerId, const Payload&)> receive = {};
        std::function<void(net::PeerId, const Error&)> on_bad_frame = {};
        std::function<void(const Error&)> fail = {};
    };

    explicit ShardSet(Parts parts);
    ~ShardSet();
    ShardSet(const ShardSet&) = delete;
    ShardSet& operator=(const ShardSet&) = delete;
    ShardSet(ShardSet&&) = delete;
    ShardSet& operator=(ShardSet&&) = delete;

    // Gives each shard its partitions and its part of each store.  The rest stays in `stores`, for
    // the main shard.
    void open(StoreParts& stores);
    // Returns the options for the SegmentHost of a shard, including the main one.
    SegmentHostOptions host_options(std::uint32_t number);
    // Starts the shards.  `host` serves their requests, and `segments` is the main shard's.
    void serve(PartitionHost& host, SegmentHost& segments);
    // Stops passing the shards' messages to peers and to Raft.
    void disconnect();
    // Makes everything durable and stops the shards.
    Status close();

    std::uint32_t size() const { return static_cast<std::uint32_t>(shards_.size()); }
    std::uint32_t shard_of(cluster::TopicId id) const { return map_.shard_of(id); }
    ShardLink link(std::uint32_t number);

    void tick(std::uint64_t wall_ms);
    void send_facts();
    void expect_restart();
    // The main loop must hold this lock while it changes the metadata
    // (PartitionHost::lock_notes()).
    std::unique_lock<std::shared_mutex> lock_metadata() {
        return shards_.empty() ? std::unique_lock<std::shared_mutex>()
                               : std::unique_lock(metadata_mutex_);
    }
    // These two must be called before the main shard hears of the change.
    void metadata_changed(const cluster::CommandBody& command,
                          const cluster::CommandResult& result);
    void metadata_replaced();
    // Lets the shards' loops fetch all metadata so far, without waking them.  It must be called
    // before a client can hear of that metadata, because the client's next request may bypass this
    // loop.
    void hand_over_metadata();
    // Passes a peer's segment message to its shard.
    void receive(net::PeerId from, const Payload& frame) { router_->receive(0, from, frame); }
    // Passes a message of the main shard to the shard of its segment.
    void step(cluster::Message message);
    // Reports whether SegmentNode::has_recorded_incomplete_replicas() holds on every shard,
    // including the main one, for the metadata that was applied so far.
    void check_replicas_recorded(std::function<void(bool)> done);
    void scrub(const ScrubRequest& request, ScrubCallback done);
    void read(cluster::TopicId id, Offset from, std::uint64_t max_bytes, ReadCallback done);

    // Adds the shards to `sum`, counting one that does not respond as a stalled disk.
    void add_health(ShardHealth& sum) const;
    void add_status(StorageStatus& sum) const;
    // kNoSpace: some shard has reached the limit of segment replicas.
    Status check_capacity(cluster::Durability durability) const;

private:
    struct Handle;

    Handle& owner_of(cluster::TopicId id) { return *shards_[shard_of(id) - 1]; }
    // Runs `work` for each shard on its loop, and waits for all of them.
    void run_on_all(const std::function<void(Handle&)>& work);
    // Assigns the stored partitions, and returns those of each shard.
    std::vector<std::vector<cluster::TopicId>> assign_stored(const StoreParts& stores);
    // Returns the whole metadata of each shard.
    std::vector<ShardUpdate> divide_metadata();
    void send_partition(const cluster::PartitionUpdate& partition, cluster::SegmentKey changed);
    ClusterFacts facts() const;

    const Parts parts_;
    std::shared_mutex metadata_mutex_;
    MainLoopServices services_;
    std::vector<std::unique_ptr<Handle>> shards_;  // From shard 1 on.
    SegmentHost* segments_ = nullptr;              // It belongs to the main shard.
    ShardMap map_;
    std::optional<FrameRouter> router_;
    std::map<cluster::NodeId, cluster::Node> sent_nodes_;
    cluster::RepairStats main_repair_;  // The main shard's counters at the previous tick.
    bool is_connected_ = true;
};

}  // namespace walrus::member
