// Platform: everything that a broker takes from outside its own code.
//
// walrusd uses SystemPlatform.  The simulator starts the same Server on a platform in virtual time.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/base/random.h"
#include "walrus/env/disk_space.h"
#include "walrus/env/env.h"
#include "walrus/net/frame_server.h"
#include "walrus/net/peers/peer_transport.h"
#include "walrus/node/memory/memory_limit.h"
#include "walrus/objectstore/object_store.h"

namespace walrus::broker {
class Broker;
class RecordService;
struct ClusterBrokerOptions;
struct RemoteOptions;
}  // namespace walrus::broker

namespace walrus::member {
struct MemberOptions;
}  // namespace walrus::member

namespace walrus::node {

class AdminServer;
struct Config;
namespace kafka {
struct KafkaOptions;
}  // namespace kafka

enum class WorkerKind : std::uint8_t {
    kDisk,
    kDownload,
    kUpload,
    kCompression,
    kHeap,  // These jobs measure and trim the memory of the whole process.
};

// Runs jobs that would block a loop.  It is thread-safe, and its destructor calls stop().
class Workers {
public:
    virtual ~Workers() = default;
    virtual void run(std::function<void()> job) = 0;
    // Waits for the running jobs, and drops all waiting and later ones.
    virtual void stop() = 0;
};

// A loop for a step that must finish before the main loop runs, such as joining a cluster.
class StartupLoop {
public:
    virtual ~StartupLoop() = default;
    virtual net::Loop& loop() = 0;
    // Blocks until some work of the loop has called stop().
    virtual void run() = 0;
    virtual void stop() = 0;
};

// The loops run until `owner` is released.
struct FurtherLoops {
    std::vector<net::Loop*> loops = {};
    std::shared_ptr<const void> owner = {};
};

// What the request handlers use.  A test may substitute wrappers, which must outlive the Server.
struct HandlerParts {
    broker::Broker* broker = nullptr;
    broker::RecordService* records = nullptr;
    net::Loop* main_loop = nullptr;
};

// Changes constants that are not settings, after the settings have been applied.  A simulation
// shrinks sizes and intervals, so that a short run crosses their boundaries.
struct Tuning {
    std::function<void(member::MemberOptions&)> member = [](auto&) {};
    std::function<void(broker::ClusterBrokerOptions&)> broker = [](auto&) {};
    std::function<void(broker::RemoteOptions&)> remote = [](auto&) {};
    std::function<void(kafka::KafkaOptions&)> kafka = [](auto&) {};
    std::function<void(HandlerParts&)> handlers = [](auto&) {};
};

// It must outlive its Server.  Every loop that is passed to it must be one of its own.
class Platform {
public:
    virtual ~Platform() = default;

    // --- any thread may use these ---
    virtual Clock& clock() = 0;
    virtual Random& random() = 0;
    virtual env::Env& disk() = 0;
    // Measures the file system that holds `path`, or will hold it.
    virtual env::DiskSpace disk_space(const std::string& path) = 0;
    // Returns when a directory was created, or 0 if the file system does not record that.  A copy
    // of the directory has another time.
    virtual std::uint64_t birth_time_ns(const std::string& path) = 0;

    // --- only the main loop may use the rest ---
    virtual MemoryLimits memory_limits() = 0;
    virtual std::uint32_t cores() = 0;
    virtual const Tuning& tuning() = 0;

    virtual net::Loop& main_loop() = 0;
    virtual FurtherLoops start_loops(std::uint32_t count) = 0;
    virtual std::unique_ptr<StartupLoop> make_startup_loop() = 0;
    virtual std::unique_ptr<Workers> start_workers(WorkerKind kind, std::uint32_t threads) = 0;
    // Calls `check` at this interval, even while all loops are blocked, until the result is
    // released.  The calls that a paused process misses are not made up for.
    virtual std::shared_ptr<const void> start_watchdog(std::uint64_t interval_ms,
                                                       std::function<void()> check) = 0;

    // These three fail like the listen() functions of their results.
    virtual Result<std::unique_ptr<net::FrameServer>> listen_for_clients(
        net::ServerOptions options, net::HandlerFactory make_handler) = 0;
    virtual Result<std::unique_ptr<net::PeerTransport>> listen_for_peers(
        net::Loop& loop, const std::vector<net::Loop*>& shard_loops,
        net::PeerTransportOptions options) = 0;
    virtual Result<std::unique_ptr<AdminServer>> listen_for_admin(
        const Config& config, std::uint16_t port, std::size_t max_buffered_bytes) = 0;
    // Does not contact the store.  kInvalidArgument: a setting is malformed.
    virtual Result<std::shared_ptr<objectstore::ObjectStore>> open_object_store(
        const Config& config) = 0;
};

}  // namespace walrus::node
