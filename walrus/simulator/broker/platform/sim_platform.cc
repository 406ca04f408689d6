#include "walrus/simulator/broker/platform/sim_platform.h"

#include <algorithm>
#include <utility>

#include "walrus/cluster/member/member.h"
#include "walrus/node/admin/admin_server.h"

namespace walrus::broker_sim {
namespace {

// Finishes jobs after a while, and in any order.
class SimWorkers final : public node::Workers {
public:
    SimWorkers(SimContext& context, SimPlatform& platform, node::WorkerKind kind)
        : context_(context),
          loop_(platform.worker_loop()),
          disks_(platform.disk_delay()),
          uses_disk_(kind == node::WorkerKind::kDisk),
          is_stopped_(kind == node::WorkerKind::kHeap) {}  // All brokers share one heap.
    ~SimWorkers() override { stop(); }

    void run(std::function<void()> job) override {
        if (is_stopped_) return;
        const std::uint64_t number = ++last_job_;
        timers_[number] = loop_.after_ms(draw_delay_ms(), [this, number, job = std::move(job)] {
            timers_.erase(number);
            uses_disk_&& disks_.all_disks_hang() ? run(job) : job();
        });
    }
    void stop() override {
        is_stopped_ = true;
        for (const auto& [number, timer] : std::exchange(timers_, {})) loop_.cancel(timer);
    }

private:
    std::uint64_t draw_delay_ms() {
        if (!uses_disk_) return context_.between(1, context_.one_in(30) ? 1'000 : 30);
        const bool is_late = disks_.all_disks_hang() || context_.one_in(20);
        return disks_.job_delay_ms() + (is_late ? context_.between(1, 100) : 1);
    }

    SimContext& context_;
    ProcessLoop& loop_;
    const DiskDelay& disks_;
    const bool uses_disk_;
    bool is_stopped_;
    std::map<std::uint64_t, net::TimerId> timers_;
    std::uint64_t last_job_ = 0;
};

// The rest of the simulation continues inside run().
class NestedLoop final : public node::StartupLoop {
public:
    NestedLoop(SimContext& context, ProcessLoop& loop) : context_(context), loop_(loop) {}
    ~NestedLoop() override { loop_.clear(); }

    net::Loop& loop() override { return loop_; }
    void run() override {
        const net::Loop::Scope outside(nullptr);
        while (!loop_.is_paused() && !context_.violation() &&
               context_.schedule().run_next(UINT64_MAX))
            continue;
    }
    void stop() override { loop_.set_paused(true); }

private:
    SimContext& context_;
    ProcessLoop& loop_;
};

// HTTP is not simulated.  The operator calls the functions behind the routes.
class SimAdminServer final : public node::AdminServer {
public:
    SimAdminServer(std::uint16_t port, const node::AdminSource*& published)
        : port_(port), published_(published) {}
    ~SimAdminServer() override { published_ = nullptr; }

    std::uint16_t port() const override { return port_; }
    void set_has_stored_security(bool /*has*/) override {}
    void set_access(node::AdminAccess /*access*/, node::AllowedHosts /*hosts*/) override {}
    void serve(const node::AdminSource& source) override { source_ = &source; }
    void finish_startup() override { published_ = source_; }

private:
    const std::uint16_t port_;
    const node::AdminSource*& published_;
    const node::AdminSource* source_ = nullptr;
};

void repeat_check(ProcessLoop& loop, std::uint64_t interval_ms,
                  const std::weak_ptr<std::function<void()>>& weak) {
    loop.after_ms(interval_ms, [&loop, interval_ms, weak] {
        const auto check = weak.lock();
        if (check == nullptr) return;
        (*check)();
        repeat_check(loop, interval_ms, weak);
    });
}

}  // namespace

SimPlatform::SimPlatform(SimContext& context, PeerNetwork& network, net::PeerId id,
                         MachineOptions options, std::function<void()> after_work)
    : context_(context),
      network_(network),
      id_(id),
      options_(std::move(options)),
      loop_(context, std::move(after_work)) {
    if (options_.disk_bytes != 0) disk_->set_capacity(options_.disk_bytes);
    options_.tuning.member = [this, tune = options_.tuning.member](member::MemberOptions& member) {
        member.threading = wal::Threading::kInline;
        member.may_flush = [this](const std::string& path) { return disk_delay_.may_flush(path); };
        tune(member);
    };
}

std::shared_ptr<SimConnection> SimPlatform::connect(std::uint16_t port,
                                                    std::string certified_name) {
    const auto found = listeners_.find(port);
    return found == listeners_.end() ? nullptr
                                     : found->second->connect(network_, std::move(certified_name));
}

void SimPlatform::set_paused(bool paused) {
    loop_.set_paused(paused);
    worker_loop_.set_paused(paused);
    for (ProcessLoop& each : further_loops_) each.set_paused(paused);
}

void SimPlatform::crash(testing::CrashKind kind, const std::function<void()>& destroy) {
    const auto unsynced = static_cast<testing::Unsynced>(context_.between(0, 3));
    auto survivor = disk_->after_crash({kind, unsynced, context_.random().next()});
    network_.silence(id_);
    for (const auto& [port, listener] : listeners_)
        listener->sever(kind == testing::CrashKind::kKill);
    destroy();
    disk_ = std::move(survivor);
    if (kind == testing::CrashKind::kKill) network_.report_exit(id_);
}

void SimPlatform::clear_loops() {
    worker_loop_.clear();
    for (ProcessLoop& each : further_loops_) each.clear();
    loop_.clear();
}

env::DiskSpace SimPlatform::disk_space(const std::string& /*path*/) {
    const std::uint64_t size = options_.disk_bytes;
    return {size == 0 ? 0 : size - std::min(size, disk_->used_bytes()), size};
}

node::FurtherLoops SimPlatform::start_loops(std::uint32_t count) {
    while (further_loops_.size() < count) further_loops_.emplace_back(context_);
    node::FurtherLoops started{.owner = {this, [](SimPlatform* self) {
                                             for (ProcessLoop& each : self->further_loops_)
                                                 each.clear();
                                         }}};
    for (std::uint32_t i = 0; i < count; ++i) started.loops.push_back(&further_loops_[i]);
    return started;
}

std::unique_ptr<node::StartupLoop> SimPlatform::make_startup_loop() {
    return std::make_unique<NestedLoop>(context_, startup_loop_);
}

std::unique_ptr<node::Workers> SimPlatform::start_workers(node::WorkerKind kind,
                                                          std::uint32_t /*threads*/) {
    return std::make_unique<SimWorkers>(context_, *this, kind);
}

std::shared_ptr<const void> SimPlatform::start_watchdog(std::uint64_t interval_ms,
                                                        std::function<void()> check) {
    auto owner = std::make_shared<std::function<void()>>(std::move(check));
    repeat_check(worker_loop_, interval_ms, owner);
    return owner;
}

Result<std::unique_ptr<net::FrameServer>> SimPlatform::listen_for_clients(
    net::ServerOptions options, net::HandlerFactory make_handler) {
    return std::unique_ptr<net::FrameServer>(std::make_unique<SimListener>(
        context_, listeners_, loop_, std::move(options), std::move(make_handler)));
}

Result<std::unique_ptr<net::PeerTransport>> SimPlatform::listen_for_peers(
    net::Loop& loop, const std::vector<net::Loop*>& /*shard_loops*/,
    net::PeerTransportOptions options) {
    return network_.listen(id_, dynamic_cast<ProcessLoop&>(loop), std::move(options.on_event));
}

Result<std::unique_ptr<node::AdminServer>> SimPlatform::listen_for_admin(
    const node::Config& /*config*/, std::uint16_t port, std::size_t /*max_buffered_bytes*/) {
    return std::unique_ptr<node::AdminServer>(std::make_unique<SimAdminServer>(port, admin_));
}

Result<std::shared_ptr<objectstore::ObjectStore>> SimPlatform::open_object_store(
    const node::Config& /*config*/) {
    return std::shared_ptr<objectstore::ObjectStore>(options_.object_store, [](const auto*) {});
}

}  // namespace walrus::broker_sim
