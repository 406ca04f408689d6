// SimPlatform: the machine of one simulated broker, in virtual time and on one thread.
#pragma once

#include <deque>
#include <memory>

#include "walrus/node/platform/platform.h"
#include "walrus/simulator/broker/platform/disk_delay.h"
#include "walrus/simulator/broker/platform/sim_listener.h"
#include "walrus/testing/sim_env.h"

namespace walrus::node {
struct AdminSource;
}  // namespace walrus::node

namespace walrus::broker_sim {

struct MachineOptions {
    node::Tuning tuning = {};
    objectstore::ObjectStore* object_store = nullptr;
    // All directories share this capacity.  With 0, the size is unlimited and unknown.
    std::uint64_t disk_bytes = 0;
};

// One platform serves all successive processes of a broker.
class SimPlatform final : public node::Platform {
public:
    // Calls `after_work` after each batch of work on the main loop.
    SimPlatform(SimContext& context, PeerNetwork& network, net::PeerId id, MachineOptions options,
                std::function<void()> after_work);

    // Returns null if the connection is refused.
    std::shared_ptr<SimConnection> connect(std::uint16_t port, std::string certified_name);
    // Returns what the admin routes work on, or null while they do not serve all requests.
    const node::AdminSource* admin() const { return admin_; }
    std::deque<ProcessLoop>& further_loops() { return further_loops_; }
    ProcessLoop& worker_loop() { return worker_loop_; }
    DiskDelay& disk_delay() { return disk_delay_; }
    // Pauses or resumes the whole process.
    void set_paused(bool paused);
    // Ends the process.  Nothing that `destroy` does reaches the disk, a peer or a client.
    void crash(testing::CrashKind kind, const std::function<void()>& destroy);
    // Discards the work and the timers of a process that has ended.
    void clear_loops();

    Clock& clock() override { return context_.schedule().clock(); }
    Random& random() override { return random_; }
    testing::SimEnv& disk() override { return *disk_; }
    env::DiskSpace disk_space(const std::string& path) override;
    std::uint64_t birth_time_ns(const std::string& /*path*/) override { return 0; }
    node::MemoryLimits memory_limits() override {
        return {.physical_bytes = std::uint64_t{8} << 30};
    }
    std::uint32_t cores() override { return 1; }
    const node::Tuning& tuning() override { return options_.tuning; }
    ProcessLoop& main_loop() override { return loop_; }
    node::FurtherLoops start_loops(std::uint32_t count) override;
    std::unique_ptr<node::StartupLoop> make_startup_loop() override;
    std::unique_ptr<node::Workers> start_workers(node::WorkerKind kind,
                                                 std::uint32_t threads) override;
    std::shared_ptr<const void> start_watchdog(std::uint64_t interval_ms,
                                               std::function<void()> check) override;
    Result<std::unique_ptr<net::FrameServer>> listen_for_clients(
        net::ServerOptions options, net::HandlerFactory make_handler) override;
    Result<std::unique_ptr<net::PeerTransport>> listen_for_peers(
        net::Loop& loop, const std::vector<net::Loop*>& shard_loops,
        net::PeerTransportOptions options) override;
    Result<std::unique_ptr<node::AdminServer>> listen_for_admin(
        const node::Config& config, std::uint16_t port, std::size_t max_buffered_bytes) override;
    Result<std::shared_ptr<objectstore::ObjectStore>> open_object_store(
        const node::Config& config) override;

private:
    SimContext& context_;
    PeerNetwork& network_;
    const net::PeerId id_;
    MachineOptions options_;
    SeededRandom random_{context_.random().next()};
    ProcessLoop loop_;
    std::deque<ProcessLoop> further_loops_;
    ProcessLoop startup_loop_{context_};
    ProcessLoop worker_loop_{context_};  // It stands for all threads that are not event loops.
    std::unique_ptr<testing::SimEnv> disk_ = std::make_unique<testing::SimEnv>(random_.next());
    DiskDelay disk_delay_{context_};
    SimListener::Ports listeners_;
    const node::AdminSource* admin_ = nullptr;
};

}  // namespace walrus::broker_sim
