#include "walrus/simulator/broker/broker_host.h"

#include <utility>

#include "walrus/cluster/member/member_file.h"
#include "walrus/node/cluster/cluster_storage.h"
#include "walrus/node/kafka/service.h"

namespace walrus::broker_sim {
namespace {

bool is_on_second_disk(const testing::SimOperation& operation) {
    return operation.path.starts_with(kSecondDisk);
}

// A broker learns of its removal from the metadata or from a peer.
bool reports_removal(const Error& error) {
    return error.code == Errc::kFenced || error.code == Errc::kAlreadyExists;
}

}  // namespace

node::Config simulated_config() {
    node::Config config;
    config.data_dir = "data";
    config.io_backend = wal::Backend::kDirect;
    config.ring_size_bytes = config.log_file_bytes = 256 << 10;
    config.wal_rewrite_backlog_bytes = 0;
    config.read_cache_bytes = 0;
    config.loops = 1;
    config.first_start_wait_ms = 20;
    config.broker_session_timeout_ms = 500;
    config.shutdown_timeout_ms = 3'000;
    return config;
}

BrokerHost::BrokerHost(SimContext& context, PeerNetwork& network, NodeId id,
                       BrokerSettings settings, std::function<void(BrokerHost&)> after_work)
    : context_(context),
      id_(id),
      settings_(std::move(settings)),
      platform_(context, network, id, machine_options(),
                [this, after_work = std::move(after_work)] {
                    if (is_running_) after_work(*this);
                }) {
    config().node_id = static_cast<std::uint32_t>(id);
    config().raft_host = config().kafka_host = config().client_host = fmt::format("broker{}", id);
    if (!config().rack.empty()) config().rack += std::to_string(id % 3);
    if (settings_.machine.object_store != nullptr)
        config().object_store = settings_.machine.object_store->url();
}

BrokerHost::~BrokerHost() {
    destroy_process();
}

MachineOptions BrokerHost::machine_options() {
    MachineOptions options = settings_.machine;
    options.tuning.member = [this](member::MemberOptions& member) {
        member.max_cluster_version = settings_.max_version;
        settings_.machine.tuning.member(member);
    };
    return options;
}

member::ClusterMember& BrokerHost::member() {
    return server_->storage().cluster_member();
}

broker::ClusterBroker& BrokerHost::broker() {
    return server_->storage().broker();
}

broker::GroupCoordinator& BrokerHost::groups() {
    return server_->kafka_service().groups();
}

Status BrokerHost::start() {
    crash(testing::CrashKind::kKill);  // The previous process may be about to exit.
    if (settings_.has_random_loops)
        config().shards = static_cast<std::uint32_t>(context_.between(1, config().loops));
    const net::Loop::Scope scope(&loop());
    loop().set_paused(true);  // walrusd runs its main loop only after the start.
    auto server =
        node::Server::start({config(), {}}, platform_,
                            {.ready = [this] { is_ready_ = true; },
                             .failed = [this](const Error& error) { on_failure(error); }});
    if (!server) {
        destroy_process();
        is_retired_ = expects_removal_ && reports_removal(server.error());
        return is_retired_ ? Status() : server.error();
    }
    server_ = *std::move(server);
    config().forget_offline_data_dirs = false;
    is_running_ = has_joined_ = true;
    loop().set_paused(false);
    if (settings_.has_random_loops) stall_loops();
    context_.trace("broker {} starts, and supports cluster version {}", id_, max_version());
    return {};
}

void BrokerHost::set_paused(bool paused) {
    if (is_running_) platform_.set_paused(paused);
}

void BrokerHost::stall_loops() {
    unless_ended(context_.between(100, 2'000), [this] {
        const std::size_t number = context_.between(0, platform_.further_loops().size());
        ProcessLoop& stalled = number == 0 ? loop() : platform_.further_loops()[number - 1];
        stalled.set_paused(true);
        const bool is_long =
            context_.one_in(40) && context_.now_ms() < settings_.long_stalls_until_ms;
        const std::uint64_t duration_ms = context_.between(1, is_long ? 3'000 : 100);
        if (is_long)
            context_.trace("loop {} of broker {} stalls for {} ms", number, id_, duration_ms);
        unless_ended(duration_ms, [this, &stalled] {
            stalled.set_paused(platform_.worker_loop().is_paused());
            stall_loops();
        });
    });
}

void BrokerHost::crash(testing::CrashKind kind) {
    if (server_ == nullptr) return;
    if (disk().dead()) kind = testing::CrashKind::kPower;
    context_.trace("broker {} {}", id_,
                   kind == testing::CrashKind::kKill ? "is killed" : "loses power");
    platform_.crash(kind, [this] { destroy_process(); });
    if (has_failed_disk_) disk().fail_when(is_on_second_disk, Errc::kIo);
}

void BrokerHost::retire() {
    is_retired_ = true;
    crash(testing::CrashKind::kPower);
}

void BrokerHost::shut_down() {
    if (!is_running_ || std::exchange(is_shutting_down_, true)) return;
    loop().post([this] {
        server_->shut_down([this](const Status& closed) {
            context_.trace("broker {} has shut down", id_);
            if (!closed && !disk().dead() && !has_failed_disk_ &&
                closed.error().code != Errc::kNoSpace)
                context_.fail("broker-failed", "broker {} did not close: {}", id_,
                              closed.error().to_string());
            exit_process();
        });
    });
}

void BrokerHost::cut_power_during_write() {
    if (!is_running_) return;
    disk().cut_after(disk().operation_count() + context_.between(0, 8));
    unless_ended(200, [this] { crash(testing::CrashKind::kPower); });
}

bool BrokerHost::fail_second_disk() {
    const auto file = member::read_member_file(disk(), config().cluster_dir());
    if (!is_running_ || has_failed_disk_ || !file || !*file || !(*file)->placement) return false;
    context_.trace("the second disk of broker {} fails", id_);
    has_failed_disk_ = true;
    disk().fail_when(is_on_second_disk, Errc::kIo);
    return true;
}

void BrokerHost::repair_second_disk(bool replaces) {
    context_.trace("the second disk of broker {} is {}", id_, replaces ? "replaced" : "repaired");
    has_failed_disk_ = false;
    crash(testing::CrashKind::kKill);
    disk().clear_faults();
    if (!replaces) return;
    config().forget_offline_data_dirs = true;
    for (const std::string& path : disk().files())
        if (path.starts_with(kSecondDisk)) disk().remove_file(path);
}

const member::PartitionHost* BrokerHost::shard_of(std::string_view partition) {
    const cluster::Topic* const found =
        is_running_ ? member().state().find_topic(partition) : nullptr;
    if (found == nullptr) return nullptr;
    const std::uint32_t number = member().shard_of(found->id);
    return number == 0 ? &member() : &member().shard_link(number).host;
}

void BrokerHost::unless_ended(std::uint64_t delay_ms, std::function<void()> action) {
    context_.after_ms(delay_ms, [this, incarnation = incarnation_, action = std::move(action)] {
        if (incarnation == incarnation_) action();
    });
}

void BrokerHost::on_failure(const Error& error) {
    context_.trace("broker {} exits: {}", id_, error.to_string());
    if (expects_removal_ && reports_removal(error)) {
        is_retired_ = true;
        context_.count("brokers decommissioned");
    } else if (!disk().dead()) {
        context_.fail("broker-failed", "broker {} gave up: {}", id_, error.to_string());
    }
    exit_process();
}

void BrokerHost::exit_process() {
    set_paused(true);
    is_running_ = false;
    unless_ended(0, [this] { crash(testing::CrashKind::kKill); });
}

void BrokerHost::destroy_process() {
    const net::Loop::Scope scope(&loop());
    is_running_ = is_ready_ = is_shutting_down_ = false;
    server_.reset();
    platform_.clear_loops();
    ++incarnation_;
}

}  // namespace walrus::broker_sim
