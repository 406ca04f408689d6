#include "walrus/simulator/broker/broker_host.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "walrus/cluster/member/member_file.h"
#include "walrus/cluster/segments/health/cluster_health.h"

namespace walrus::broker_sim {
namespace {

constexpr std::string_view kSecondDisk = "second-disk";

bool is_on_second_disk(const testing::SimOperation& operation) {
    return operation.path.starts_with(kSecondDisk);
}

}  // namespace

BrokerHost::BrokerHost(SimContext& context, PeerNetwork& network, NodeId id,
                       BrokerSettings settings, std::function<void(BrokerHost&)> after_work)
    : context_(context),
      network_(network),
      id_(id),
      settings_(std::move(settings)),
      random_(context.random().next()),
      loop_(context,
            [this, after_work = std::move(after_work)] {
                if (is_running_) after_work(*this);
            }),
      disk_(std::make_unique<testing::SimEnv>(context.random().next())) {
    member::MemberOptions& options = settings_.member;
    options.directory = "data";
    options.id = id;
    if (!options.rack.empty()) options.rack += std::to_string(id % 3);
    options.peer_address = PeerNetwork::address_of(id);
    options.text_address = options.peer_address + ":8080";
    options.kafka_address = options.peer_address + ":9092";
    options.backend = wal::Backend::kDirect;
    options.threading = wal::Threading::kInline;
    options.latest_ms = &broker::latest_ms;
    options.stamp_of = &broker::stamp_of;
    options.env = disk_.get();
    options.clock = &context.schedule().clock();
    options.random = &random_;
    options.run_elsewhere = [this](std::function<void()> job) { run_job(std::move(job)); };
    options.may_flush = [this](const std::string& directory) {
        return disk_delay_.may_flush(directory);
    };
    options.shards.loops_have_threads = false;
    for (int i = 0; i < 2 && settings_.is_sharded; ++i)
        options.shards.loops.push_back(&shard_loops_.emplace_back(context, [] {}));
    if (settings_.is_sharded) options.extra_directories = {std::string(kSecondDisk)};
    settings_.broker.clock = options.clock;
    settings_.broker.failed = [this](const Error& error) { on_failure(error); };
    settings_.broker.coordinator_changed = [this] {
        context_.count("coordinator resets");
        if (groups_ != nullptr) groups_->forget_members();
    };
}

BrokerHost::~BrokerHost() {
    destroy_process();
}

Status BrokerHost::format() {
    if (id_ == 1) return member::ClusterMember::bootstrap(settings_.member);
    transport_ = network_.attach(id_, loop_);
    std::optional<Status> joined;
    member::ClusterMember::join(settings_.member, {PeerNetwork::address_of(1)}, loop_, *transport_,
                                [&joined](Status status) { joined = std::move(status); });
    context_.run_until([&] { return joined.has_value(); }, 2 * settings_.member.join_timeout_ms);
    destroy_process();
    return joined.value_or(Error{Errc::kTimeout, "the join did not finish"});
}

Status BrokerHost::start() {
    const bool has_random_shards = settings_.is_sharded && !settings_.has_scripted_shards;
    if (has_random_shards)
        settings_.member.shards.count = static_cast<std::uint32_t>(context_.between(0, 3));
    if (settings_.object_store != nullptr) {
        broker::RemoteOptions remote = settings_.remote;
        remote.run_download = remote.run_upload = [this](std::function<void()> job) {
            loop_.after_ms(context_.between(1, context_.one_in(30) ? 1'000 : 30), std::move(job));
        };
        settings_.broker.remote =
            std::make_shared<broker::RemoteContext>(*settings_.object_store, std::move(remote));
    }
    auto broker = broker::ClusterBroker::open(settings_.broker, loop_);
    if (!broker) return broker.error();
    broker_ = *std::move(broker);
    transport_ = network_.attach(id_, loop_);
    auto member =
        member::ClusterMember::open(settings_.member, loop_, *transport_, broker_->watcher());
    if (!member) {
        destroy_process();
        return member.error();
    }
    member_ = *std::move(member);
    settings_.member.forgets_offline_stores = false;
    broker_->start(*member_);
    std::vector<net::Loop*> loops = settings_.member.shards.loops;
    loops.insert(loops.begin(), &loop_);
    for (std::uint32_t index = 0; index < loops.size(); ++index)
        loop_brokers_.push_back(broker_->attach(loops, index));
    groups_ = std::make_unique<broker::GroupCoordinator>(loop_, random_, broker_->offsets(),
                                                         settings_.groups);
    is_running_ = true;
    if (has_random_shards) stall_shards();
    context_.trace("broker {} starts, and supports cluster version {}", id_, max_version());
    return {};
}

bool BrokerHost::serves_clients() const {
    if (!is_running_ || member_->health().is_fenced()) return false;
    const NodeId controller = member_->controller();
    if (controller != cluster::kNobody && !member_->is_unreachable(controller)) return true;
    // node::ClientFence recognises a blocked peer port by peers that respond only to its pings.
    const std::vector<NodeId> voters = member_->voters();
    const auto unheard = std::ranges::count_if(voters, [this](NodeId peer) {
        return member_->is_unreachable(peer) && network_.links().is_cut(peer, id_) &&
               !network_.links().is_cut(id_, peer);
    });
    return 2 * unheard <= std::ssize(voters);
}

void BrokerHost::set_paused(bool paused) {
    loop_.set_paused(paused);
    for (ProcessLoop& each : shard_loops_) each.set_paused(paused);
}

void BrokerHost::clear_loops() {
    loop_.clear();
    for (ProcessLoop& each : shard_loops_) each.clear();
}

void BrokerHost::stall_shards() {
    unless_ended(context_.between(100, 2'000), [this] {
        ProcessLoop& stalled = shard_loops_[context_.between(0, shard_loops_.size() - 1)];
        stalled.set_paused(true);
        const bool is_long =
            context_.one_in(40) && context_.now_ms() < settings_.long_stalls_until_ms;
        unless_ended(context_.between(1, is_long ? 3'000 : 100), [this, &stalled] {
            stalled.set_paused(loop_.is_paused());
            stall_shards();
        });
    });
}

const member::PartitionHost* BrokerHost::shard_of(std::string_view partition) {
    const cluster::Topic* const found =
        is_running_ ? member_->state().find_topic(partition) : nullptr;
    if (found == nullptr) return nullptr;
    const std::uint32_t number = member_->shard_of(found->id);
    return number == 0 ? member_.get() : &member_->shard_link(number).host;
}

void BrokerHost::with_partition(const broker::TopicPartition& place,
                                std::function<void(broker::Partition*)> work) {
    const auto route = loop_brokers_.front()->route(place.topic, place.partition);
    if (!route) return work(nullptr);
    const auto on_its_loop = [&owner = *loop_brokers_[route->loop], route, work = std::move(work)] {
        owner.catch_up();
        work(owner.find(*route));
    };
    route->loop == 0 ? on_its_loop() : shard_loops_[route->loop - 1].post(on_its_loop);
}

void BrokerHost::crash(testing::CrashKind kind) {
    if (!is_running_) return;
    if (disk_->dead()) kind = testing::CrashKind::kPower;
    context_.trace("broker {} {}", id_,
                   kind == testing::CrashKind::kKill ? "is killed" : "loses power");
    const auto unsynced = static_cast<testing::Unsynced>(context_.between(0, 3));
    auto survivor = disk_->after_crash({kind, unsynced, context_.random().next()});
    // Closing the broker runs the queued work of its shards.  Their writes are not in `survivor`,
    // so their acknowledgements must not reach another broker.
    network_.silence(id_);
    destroy_process();
    disk_ = std::move(survivor);
    settings_.member.env = disk_.get();
    if (has_failed_disk_) disk_->fail_when(is_on_second_disk, Errc::kIo);
    if (kind == testing::CrashKind::kKill) network_.report_exit(id_);
}

void BrokerHost::cut_power_during_write() {
    if (!is_running_) return;
    disk_->cut_after(disk_->operation_count() + context_.between(0, 8));
    unless_ended(200, [this] { crash(testing::CrashKind::kPower); });
}

bool BrokerHost::fail_second_disk() {
    const auto file = member::read_member_file(*disk_, settings_.member.directory);
    if (!is_running_ || has_failed_disk_ || !file || !*file || !(*file)->placement) return false;
    context_.trace("the second disk of broker {} fails", id_);
    has_failed_disk_ = true;
    disk_->fail_when(is_on_second_disk, Errc::kIo);
    return true;
}

void BrokerHost::repair_second_disk(bool replaces) {
    context_.trace("the second disk of broker {} is {}", id_, replaces ? "replaced" : "repaired");
    has_failed_disk_ = false;
    crash(testing::CrashKind::kKill);
    disk_->clear_faults();
    if (!replaces) return;
    settings_.member.forgets_offline_stores = true;
    for (const std::string& path : disk_->files())
        if (path.starts_with(kSecondDisk)) disk_->remove_file(path);
}

void BrokerHost::move_replicas(std::uint64_t choice) {
    if (!is_running_ || !settings_.is_sharded) return;
    loop_.post([this, choice] {
        const std::vector<std::string> topics = broker_->topic_names();
        if (topics.empty()) return;
        broker_->move_to_directory({topics[choice / 2 % topics.size()], 0}, choice % 2,
                                   [this](const Status& status) {
                                       if (status) context_.count("moves between disks");
                                   });
    });
}

void BrokerHost::shut_down() {
    constexpr std::uint64_t kHandOverTimeoutMs = 1'500;
    if (!is_running_) return;
    loop_.post([this] {
        member_->step_aside(kHandOverTimeoutMs, [this](const Status&) {
            unless_ended(context_.between(0, 200), [this] { close(); });
        });
    });
}

void BrokerHost::run_job(std::function<void()> job) {
    const std::uint64_t number = ++last_job_;
    jobs_.emplace(number, std::move(job));
    const bool is_late = disk_delay_.all_disks_hang() || context_.one_in(20);
    const std::uint64_t delay_ms =
        disk_delay_.job_delay_ms() + (is_late ? context_.between(1, 100) : 1);
    loop_.after_ms(delay_ms, [this, number] {
        std::function<void()> due = std::move(jobs_.extract(number).mapped());
        if (disk_delay_.all_disks_hang()) return run_job(std::move(due));
        due();
    });
}

void BrokerHost::unless_ended(std::uint64_t delay_ms, std::function<void()> action) {
    context_.after_ms(delay_ms, [this, incarnation = incarnation_, action = std::move(action)] {
        if (incarnation == incarnation_) action();
    });
}

void BrokerHost::on_failure(const Error& error) {
    if (disk_->dead()) return unless_ended(0, [this] { crash(testing::CrashKind::kPower); });
    context_.fail("broker-failed", "broker {} gave up: {}", id_, error.to_string());
}

void BrokerHost::close() {
    context_.trace("broker {} shuts down", id_);
    broker_->close();
    const Status closed = member_->close();
    if (!closed && !disk_->dead() && !has_failed_disk_)
        context_.fail("broker-failed", "broker {} did not close: {}", id_,
                      closed.error().to_string());
    crash(testing::CrashKind::kKill);
}

// The incarnation changes first, so that no client receives what close() responds.
void BrokerHost::destroy_process() {
    is_running_ = false;
    ++incarnation_;
    if (broker_ != nullptr) broker_->close();
    groups_.reset();
    loop_brokers_.clear();
    jobs_.clear();
    member_.reset();
    clear_loops();  // Pending work holds partitions, which refer to the broker.
    broker_.reset();
    transport_.reset();
    clear_loops();
}

}  // namespace walrus::broker_sim
