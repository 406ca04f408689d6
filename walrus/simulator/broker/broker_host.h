// BrokerHost: one simulated machine, and the node::Server that runs on it.
#pragma once

#include <functional>
#include <memory>

#include "walrus/broker/cluster_broker.h"
#include "walrus/broker/groups/groups.h"
#include "walrus/node/server.h"
#include "walrus/simulator/broker/platform/sim_platform.h"

namespace walrus::broker_sim {

using cluster::NodeId;

// Returns walrusd's defaults, with files and intervals that a short run crosses.
node::Config simulated_config();

struct BrokerSettings {
    node::Config config = simulated_config();  // The host fills in its id, addresses and rack.
    MachineOptions machine = {};
    cluster::ClusterVersion max_version = cluster::kMaxClusterVersion;  // Of the installed build.
    // The broker draws its number of shards at each start, and its loops stall at random.
    bool has_random_loops = false;
    // A long stall of a loop causes a failover, so none begins after the period of faults.
    std::uint64_t long_stalls_until_ms = 0;
};

// No method that starts or ends the process may be called from one of the process's loops.
class BrokerHost {
public:
    // Calls `after_work` whenever the running process has done some work.
    BrokerHost(SimContext& context, PeerNetwork& network, NodeId id, BrokerSettings settings,
               std::function<void(BrokerHost&)> after_work);
    ~BrokerHost();
    BrokerHost(const BrokerHost&) = delete;
    BrokerHost& operator=(const BrokerHost&) = delete;

    // Starts the process as walrusd does.  Time passes while a new broker joins or restores.
    Status start();
    // Ends the process without closing anything.  Does nothing if no process runs.
    void crash(testing::CrashKind kind);
    // Lets the power fail during one of the next few disk operations.
    void cut_power_during_write();
    // Begins a graceful shutdown, which hands over all leadership before the process ends.
    void shut_down();
    // Ends the process for good.
    void retire();
    // Lets the broker retire when it learns of its removal, which is otherwise a violation.
    void expect_removal() { expects_removal_ = true; }

    // Makes every operation on the second disk fail, also after a restart.  Returns false, and does
    // nothing, if the broker could not continue without that disk.
    bool fail_second_disk();
    // Ends the process, and lets the disk work again.  `replaces` empties it, and the next start
    // then forgets its store.
    void repair_second_disk(bool replaces);

    NodeId id() const { return id_; }
    bool is_running() const { return is_running_; }
    bool is_ready() const { return is_running_ && is_ready_; }
    // Returns true from the first successful start until the broker retires.
    bool is_member() const { return has_joined_ && !is_retired_; }
    bool is_retired() const { return is_retired_; }
    bool has_failed_disk() const { return has_failed_disk_; }
    // Increases whenever a process ends.
    std::uint64_t incarnation() const { return incarnation_; }
    // The highest cluster version of the installed build.  A change requires a stopped process.
    cluster::ClusterVersion max_version() const { return settings_.max_version; }
    void install(cluster::ClusterVersion max) { settings_.max_version = max; }
    node::Config& config() { return settings_.config; }  // Changes apply at the next start.

    SimPlatform& platform() { return platform_; }
    ProcessLoop& loop() { return platform_.main_loop(); }
    testing::SimEnv& disk() { return platform_.disk(); }
    DiskDelay& disk_delay() { return platform_.disk_delay(); }
    // Pauses or resumes a running process.
    void set_paused(bool paused);
    // Returns the shard that owns the partition, or null if the broker does not know it or is down.
    const member::PartitionHost* shard_of(std::string_view partition);
    // These let checkers and scripted tests look inside, and require a running process.
    node::Server& server() { return *server_; }
    member::ClusterMember& member();
    broker::ClusterBroker& broker();
    broker::GroupCoordinator& groups();

private:
    // Returns the machine's options, extended so that the installed build takes effect.
    MachineOptions machine_options();
    // Now and then pauses one loop, as a busy core would.
    void stall_loops();
    // Runs `action` outside the process's loop after `delay_ms`, unless the process has ended.
    void unless_ended(std::uint64_t delay_ms, std::function<void()> action);
    // Handles the process's report that it cannot continue.
    void on_failure(const Error& error);
    // Stops the loops, and ends the process as soon as the current work has returned.
    void exit_process();
    void destroy_process();

    SimContext& context_;
    const NodeId id_;
    BrokerSettings settings_;
    SimPlatform platform_;
    std::unique_ptr<node::Server> server_;
    bool is_running_ = false;
    bool is_ready_ = false;
    bool is_shutting_down_ = false;
    bool has_joined_ = false;
    bool expects_removal_ = false;
    bool is_retired_ = false;
    bool has_failed_disk_ = false;
    std::uint64_t incarnation_ = 0;
};

inline constexpr std::string_view kSecondDisk = "second-disk";

}  // namespace walrus::broker_sim
