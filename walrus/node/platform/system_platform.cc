#include "walrus/node/platform/system_platform.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <thread>
#include <utility>

#include "walrus/base/mutex.h"
#include "walrus/base/thread_name.h"
#include "walrus/broker/worker_pool.h"
#include "walrus/env/posix_env.h"
#include "walrus/net/io_loops.h"
#include "walrus/net/tls/system_certificates.h"
#include "walrus/node/admin/admin_server.h"
#include "walrus/node/config/config.h"
#include "walrus/node/disk_facts.h"
#include "walrus/node/usable_cores.h"

namespace walrus::node {
namespace {

// Uploads hash and encrypt much data, and must not take the CPU from the event loops.
void become_upload_thread() {
    constexpr int kUploadNiceness = 10;
    set_thread_name("upload");
    const auto thread = static_cast<id_t>(::gettid());
    ::setpriority(PRIO_PROCESS, thread,
                  std::max(kUploadNiceness, ::getpriority(PRIO_PROCESS, thread)));
}

class WorkerThreads final : public Workers {
public:
    WorkerThreads(WorkerKind kind, std::uint32_t threads) : kind_(kind), pool_(threads) {}

    void run(std::function<void()> job) override {
        if (kind_ != WorkerKind::kDownload && kind_ != WorkerKind::kUpload)
            return pool_.run(std::move(job));
        pool_.run([kind = kind_, job = std::move(job)] {
            kind == WorkerKind::kUpload ? become_upload_thread() : set_thread_name("download");
            job();
        });
    }
    void stop() override { pool_.stop(); }

private:
    const WorkerKind kind_;
    broker::WorkerPool pool_;
};

class AsioStartupLoop final : public StartupLoop {
public:
    net::Loop& loop() override { return loop_; }
    void run() override { loop_.run(); }
    void stop() override { loop_.stop(); }

private:
    net::AsioLoop loop_;
};

class WatchdogThread {
public:
    WatchdogThread(std::uint64_t interval_ms, std::function<void()> check)
        : thread_([this, interval_ms, check = std::move(check)] {
              set_thread_name("watchdog");
              for (MutexLock lock(mutex_); !is_stopping_; stopped_.wait_for(lock, interval_ms))
                  check();
          }) {}
    ~WatchdogThread() {
        {
            const MutexLock lock(mutex_);
            is_stopping_ = true;
            stopped_.notify_all();
        }
        thread_.join();
    }

private:
    Mutex mutex_;
    bool is_stopping_ = false;
    CondVar stopped_;
    std::thread thread_;
};

}  // namespace

env::Env& SystemPlatform::disk() {
    return env::posix_env();
}

env::DiskSpace SystemPlatform::disk_space(const std::string& path) {
    return node::disk_space(path);
}

std::uint64_t SystemPlatform::birth_time_ns(const std::string& path) {
    struct statx facts = {};
    if (::statx(AT_FDCWD, path.c_str(), 0, STATX_BTIME, &facts) != 0 ||
        (facts.stx_mask & STATX_BTIME) == 0)
        return 0;
    return static_cast<std::uint64_t>(facts.stx_btime.tv_sec) * 1'000'000'000 +
           facts.stx_btime.tv_nsec;
}

std::uint32_t SystemPlatform::cores() {
    return usable_cores();
}

FurtherLoops SystemPlatform::start_loops(std::uint32_t count) {
    const auto threads = std::make_shared<net::IoLoops>(count);
    const std::vector<net::AsioLoop*> loops = threads->loops();
    return {{loops.begin(), loops.end()}, threads};
}

std::unique_ptr<StartupLoop> SystemPlatform::make_startup_loop() {
    return std::make_unique<AsioStartupLoop>();
}

std::unique_ptr<Workers> SystemPlatform::start_workers(WorkerKind kind, std::uint32_t threads) {
    return std::make_unique<WorkerThreads>(kind, threads);
}

std::shared_ptr<const void> SystemPlatform::start_watchdog(std::uint64_t interval_ms,
                                                           std::function<void()> check) {
    return std::make_shared<WatchdogThread>(interval_ms, std::move(check));
}

Result<std::unique_ptr<net::FrameServer>> SystemPlatform::listen_for_clients(
    net::ServerOptions options, net::HandlerFactory make_handler) {
    return net::FrameServer::listen(loop_, std::move(options), std::move(make_handler));
}

Result<std::unique_ptr<net::PeerTransport>> SystemPlatform::listen_for_peers(
    net::Loop& loop, const std::vector<net::Loop*>& shard_loops,
    net::PeerTransportOptions options) {
    for (net::Loop* const each : shard_loops)
        options.loops.push_back(&dynamic_cast<net::AsioLoop&>(*each));
    return net::PeerTransport::listen(dynamic_cast<net::AsioLoop&>(loop), random_,
                                      std::move(options));
}

Result<std::unique_ptr<AdminServer>> SystemPlatform::listen_for_admin(
    const Config& config, std::uint16_t port, std::size_t max_buffered_bytes) {
    return AdminServer::listen(config.admin_host, port, config.admin_max_connections,
                               max_buffered_bytes);
}

Result<std::shared_ptr<objectstore::ObjectStore>> SystemPlatform::open_object_store(
    const Config& config) {
    objectstore::Options options{.url = config.object_store,
                                 .endpoint = config.object_store_endpoint,
                                 .region = config.object_store_region,
                                 .ca_file = config.object_store_ca,
                                 .kms_key_id = config.object_store_kms_key_id,
                                 .addressing = config.object_store_addressing,
                                 .environment = config.aws_environment};
    const auto is_readable = [](const std::string& path) {
        return ::access(path.c_str(), R_OK) == 0;
    };
    if (!options.ca_file.empty() && !is_readable(options.ca_file))
        return Error{Errc::kInvalidArgument,
                     fmt::format("object_store_ca: cannot read {}", options.ca_file)};
    if (const auto file = net::find_system_ca_file(is_readable))
        options.environment.try_emplace("SSL_CERT_FILE", *file);
    auto store = objectstore::open(options, disk(), clock(), random_);
    if (!store) return store.error();
    return std::shared_ptr<objectstore::ObjectStore>(*std::move(store));
}

}  // namespace walrus::node
