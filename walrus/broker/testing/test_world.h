// A cluster in one process: members on disks and a network in memory, on a loop whose time the test
// moves, with a broker on every one.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/random.h"
#include "walrus/broker/cluster_broker.h"
#include "walrus/broker/remote/restore.h"
#include "walrus/cluster/member/joining/first_member.h"
#include "walrus/records/record_batch_builder.h"
#include "walrus/testing/manual_loop.h"
#include "walrus/testing/memory_transport.h"
#include "walrus/testing/sim_clock.h"
#include "walrus/testing/sim_env.h"

namespace walrus::broker {

// A record as a consumer gets it.
struct Consumed {
    std::uint64_t offset = 0;
    std::string value;

    bool operator==(const Consumed&) const = default;
};

// Returns the options of a cluster whose groups have not moved to the coordinator logs yet.
inline ClusterBrokerOptions with_groups_in_metadata(bool is_wanted = true) {
    return {.uses_group_logs = !is_wanted};
}

class World {
public:
    explicit World(std::uint64_t seed) : seed_(seed) {}
    ~World();

    // These three must be set before make().  Each broker gets its own copy of a RemoteContext.
    ClusterBrokerOptions broker_options = {};
    std::optional<RestoreRequest> restore = {};  // Any owner but 0 stands for the new cluster.
    cluster::ClusterVersion max_cluster_version = cluster::kMaxClusterVersion;  // Of each start().
    std::uint64_t metadata_limit_bytes = UINT64_MAX;  // It applies from the next start().
    // It applies from the next start().  The environment variable WALRUS_SHARDS sets the default.
    member::ShardOptions shards = default_shards();

    // Nodes 1 to `count`, all live and voting.  A later call adds the missing ones.
    void make(std::size_t count);
    void start(cluster::NodeId id);
    // The process dies; callbacks that wait are told kClosed.
    void kill(cluster::NodeId id);
    // Kills all brokers.  Each starts next on a snapshot of its disk in `original`.
    void copy_disks_from(const World& original);

    ClusterBroker& operator[](cluster::NodeId id) { return *nodes_.at(id).broker; }
    member::ClusterMember& member(cluster::NodeId id) { return *nodes_.at(id).member; }
    // Returns the shard that owns the partition on this broker.
    member::PartitionHost& host(cluster::NodeId id, cluster::TopicId partition);
    // Returns the partition in its shard, as Produce and Fetch reach it.  Waits until it exists.
    Partition* partition(cluster::NodeId at, const std::string& topic, std::int32_t index = 0);
    testing::SimEnv& disk(cluster::NodeId id) { return nodes_.at(id).disk; }
    testing::MemoryNetwork& network() { return network_; }
    testing::ManualLoop& loop() { return loop_; }
    std::vector<cluster::NodeId> running() const;
    // Lets time pass until `done`; false after `ms`.
    bool run_until(const std::function<bool()>& done, std::uint64_t ms = 60'000);
    void run_for(std::uint64_t ms);
    // Every running node says that so many are live and vote.
    bool wait_for_live(std::size_t count);

    // --- the usual questions; each lets time pass until it is answered ---
    Status create(cluster::NodeId at, TopicSpec spec);
    Status drop(cluster::NodeId at, const std::string& topic);
    Status configure(cluster::NodeId at, const std::string& topic,
                     std::vector<ConfigEntry> configs);
    Status change(cluster::NodeId at, const std::string& topic, const TopicChange& change);
    Status put(cluster::NodeId at, const std::string& topic, const std::string& value);
    // Nothing: EMPTY.
    Result<std::optional<std::string>> get(cluster::NodeId at, const std::string& topic);
    AppendResult produce(cluster::NodeId at, const std::string& topic,
                         const std::vector<std::string>& values,
                         records::BatchProducer producer = {}, std::int32_t partition = 0);
    // Does not wait.
    void produce_later(cluster::NodeId at, const std::string& topic,
                       const std::vector<std::string>& values, records::BatchProducer producer,
                       std::function<void(const AppendResult&)> done);
    Status transfer(cluster::NodeId at, const std::string& topic, cluster::NodeId to);
    FetchedBatches fetch(cluster::NodeId at, const std::string& topic, Offset from);
    Status commit(const std::string& group, const std::string& topic, std::uint64_t offset);
    Result<std::vector<ProducerInfo>> producers(Partition& partition);
    Result<Offset> end_offset(cluster::NodeId at, const std::string& topic);
    Result<TimedOffset> offset_at(cluster::NodeId at, const std::string& topic, std::int64_t time);

    // Which running node leads, waiting until one does.
    cluster::NodeId leader(const std::string& topic);
    // One that runs and does not.
    cluster::NodeId follower(const std::string& topic);
    cluster::NodeId controller();
    // These two wait until a running broker is ready to coordinate the group.
    cluster::NodeId coordinator(const std::string& group);
    OffsetStore& offsets(const std::string& group) { return (*this)[coordinator(group)].offsets(); }
    // Everything from the start to the end, from the leader.
    std::vector<Consumed> consume(const std::string& topic);

private:
    static member::ShardOptions default_shards();
    void append(Partition& where, const std::vector<std::string>& values,
                records::BatchProducer producer, std::function<void(const AppendResult&)> done);
    template <class Answer>
    Answer wait_for(const std::function<void(std::function<void(Answer)>)>& ask);

    struct Node {
        member::MemberOptions options;
        testing::SimEnv disk;
        std::unique_ptr<testing::SimEnv> copied_disk;  // If it is set, `disk` is unused.
        std::unique_ptr<Random> random;
        std::unique_ptr<net::Transport> transport;
        std::unique_ptr<ClusterBroker> broker;
        std::unique_ptr<member::ClusterMember> member;  // Null: it does not run.
    };

    static std::string address_of(cluster::NodeId id) { return "node" + std::to_string(id); }
    void enter(cluster::NodeId id);
    Result<member::FirstContent> restored_content(Node& first);

    const std::uint64_t seed_;
    testing::ManualLoop loop_;
    testing::SimClock clock_;
    testing::MemoryNetwork network_{loop_};
    std::map<cluster::NodeId, Node> nodes_;
    std::vector<std::unique_ptr<ClusterBroker>> killed_;
};

}  // namespace walrus::broker
