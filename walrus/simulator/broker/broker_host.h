// BrokerHost: one simulated machine with its disk and the broker process that runs on it.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "walrus/broker/cluster_broker.h"
#include "walrus/broker/groups/groups.h"
#include "walrus/broker/remote/remote_context.h"
#include "walrus/simulator/broker/disk_delay.h"
#include "walrus/simulator/broker/peer_network.h"
#include "walrus/simulator/broker/process_loop.h"
#include "walrus/testing/sim_env.h"

namespace walrus::broker_sim {

using cluster::NodeId;

// The configuration of a broker.  The host fills in its identity, its seams and its callbacks.
struct BrokerSettings {
    member::MemberOptions member;
    broker::ClusterBrokerOptions broker;
    broker::GroupOptions groups;
    objectstore::ObjectStore* object_store = nullptr;
    broker::RemoteOptions remote = {};
    // The broker has three event loops, and draws its number of shards at each start.
    bool is_sharded = false;
    // A sharded broker keeps `member.shards.count`, and only the test pauses its shards.
    bool has_scripted_shards = false;
    // A long stall of a shard causes a failover, so none begins after the period of faults.
    std::uint64_t long_stalls_until_ms = 0;
};

// The process consists of a ClusterMember, a ClusterBroker and a GroupCoordinator.  They are
// connected, opened and closed as in node/cluster/cluster_storage.cc.  No method that ends the
// process may be called from the process's own loop.
class BrokerHost {
public:
    // Calls `after_work` whenever the running process has done some work.
    BrokerHost(SimContext& context, PeerNetwork& network, NodeId id, BrokerSettings settings,
               std::function<void(BrokerHost&)> after_work);
    ~BrokerHost();
    BrokerHost(const BrokerHost&) = delete;
    BrokerHost& operator=(const BrokerHost&) = delete;

    // Creates the data directory.  Broker 1 creates the cluster, and the others join through it.
    Status format();
    // Starts the process.  Fails if the data directory cannot be opened.
    Status start();
    // Ends the process without closing anything.  Does nothing if no process runs.
    void crash(testing::CrashKind kind);
    // Lets the power fail during one of the next few disk operations.
    void cut_power_during_write();
    // Begins a graceful shutdown, which hands over all leadership before the process ends.
    void shut_down();

    // Makes every operation on the second disk fail, also after a restart.  Returns false, and does
    // nothing, if the broker could not continue without that disk.
    bool fail_second_disk();
    // Ends the process, and lets the disk work again.  `replaces` empties it, and the next start
    // then forgets its store.
    void repair_second_disk(bool replaces);
    // Asks the broker to move one of its partitions to one of its disks.
    void move_replicas(std::uint64_t choice);

    NodeId id() const { return id_; }
    bool is_running() const { return is_running_; }
    // Like walrusd, a fenced broker closes the connections of its clients and accepts no new ones.
    bool serves_clients() const;
    // Increases whenever a process ends.
    std::uint64_t incarnation() const { return incarnation_; }
    // The highest cluster version of the installed build.  A change requires a stopped process.
    cluster::ClusterVersion max_version() const { return settings_.member.max_cluster_version; }
    void install(cluster::ClusterVersion max) { settings_.member.max_cluster_version = max; }

    ProcessLoop& loop() { return loop_; }
    const testing::SimEnv& disk() const { return *disk_; }
    DiskDelay& disk_delay() { return disk_delay_; }
    // Pauses or resumes all event loops.
    void set_paused(bool paused);
    // Returns the shard that owns the partition, or null if the broker does not know it or is down.
    const member::PartitionHost* shard_of(std::string_view partition);
    // These require a running process.
    member::ClusterMember& member() { return *member_; }
    broker::ClusterBroker& broker() { return *broker_; }
    // Reaches a partition as Produce and Fetch do, and calls `work` on the partition's loop.  The
    // argument is null if there is no such partition.
    void with_partition(const broker::TopicPartition& place,
                        std::function<void(broker::Partition*)> work);
    broker::GroupCoordinator& groups() { return *groups_; }

private:
    // Now and then pauses the loop of one shard, as a busy core would.
    void stall_shards();
    void clear_loops();
    // Stands in for the server's worker threads, which finish jobs after a while and in any order.
    void run_job(std::function<void()> job);
    // Runs `action` outside the process's loop after `delay_ms`, unless the process has ended.
    void unless_ended(std::uint64_t delay_ms, std::function<void()> action);
    // Handles the process's report that it cannot continue.
    void on_failure(const Error& error);
    // Closes the broker and the member, and ends the process.
    void close();
    // Destroys the parts of the process and discards their pending work.
    void destroy_process();

    SimContext& context_;
    PeerNetwork& network_;
    const NodeId id_;
    BrokerSettings settings_;
    SeededRandom random_;
    ProcessLoop loop_;
    std::deque<ProcessLoop> shard_loops_;
    std::unique_ptr<testing::SimEnv> disk_;
    DiskDelay disk_delay_{context_};
    std::unique_ptr<net::Transport> transport_;
    std::unique_ptr<broker::ClusterBroker> broker_;
    std::unique_ptr<member::ClusterMember> member_;
    std::vector<std::unique_ptr<broker::LoopBroker>> loop_brokers_;
    std::unique_ptr<broker::GroupCoordinator> groups_;
    std::map<std::uint64_t, std::function<void()>> jobs_;  // They have not begun yet.
    std::uint64_t last_job_ = 0;
    bool is_running_ = false;
    bool has_failed_disk_ = false;
    std::uint64_t incarnation_ = 0;
};

}  // namespace walrus::broker_sim
