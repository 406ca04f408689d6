// SystemPlatform: the operating system's threads, sockets, disks and clock.
#pragma once

#include "walrus/net/asio_loop.h"
#include "walrus/node/platform/platform.h"

namespace walrus::node {

class SystemPlatform final : public Platform {
public:
    Clock& clock() override { return system_clock(); }
    Random& random() override { return random_; }
    env::Env& disk() override;
    env::DiskSpace disk_space(const std::string& path) override;
    std::uint64_t birth_time_ns(const std::string& path) override;

    MemoryLimits memory_limits() override { return read_memory_limits(); }
    std::uint32_t cores() override;
    const Tuning& tuning() override { return tuning_; }

    // The caller runs this loop after the Server has started.
    net::AsioLoop& main_loop() override { return loop_; }
    FurtherLoops start_loops(std::uint32_t count) override;
    std::unique_ptr<StartupLoop> make_startup_loop() override;
    std::unique_ptr<Workers> start_workers(WorkerKind kind, std::uint32_t threads) override;
    std::shared_ptr<const void> start_watchdog(std::uint64_t interval_ms,
                                               std::function<void()> check) override;

    Result<std::unique_ptr<net::FrameServer>> listen_for_clients(
        net::ServerOptions options, net::HandlerFactory make_handler) override;
    Result<std::unique_ptr<net::PeerTransport>> listen_for_peers(
        net::Loop& loop, const std::vector<net::Loop*>& shard_loops,
        net::PeerTransportOptions options) override;
    Result<std::unique_ptr<AdminServer>> listen_for_admin(const Config& config, std::uint16_t port,
                                                          std::size_t max_buffered_bytes) override;
    Result<std::shared_ptr<objectstore::ObjectStore>> open_object_store(
        const Config& config) override;

private:
    const Tuning tuning_ = {};
    SystemRandom random_;
    net::AsioLoop loop_;
};

}  // namespace walrus::node
