#include "walrus/simulator/broker/fault_injector.h"

#include <algorithm>
#include <array>
#include <utility>

#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/simulator/broker/operator/admin_client.h"

namespace walrus::broker_sim {

enum class FaultInjector::Kind : std::uint8_t {
    kKill,
    kPowerCut,
    kPowerCutDuringWrite,
    kClusterPowerCut,
    kGracefulRestart,
    kPause,
    kIsolation,
    kOneWayPartition,
    kBadWeather,
    kLimitedLink,
    kDiskStall,
    kControllerTransfer,
    kLeaderTransfer,
    kUpgrade,
    kRollback,
};

namespace {

// In the order of Kind.
constexpr std::array<std::string_view, 15> kFaultNames = {
    "kills",
    "power cuts",
    "power cuts during a write",
    "power cuts of all brokers",
    "graceful restarts",
    "pauses",
    "isolations",
    "one-way partitions",
    "periods of message loss",
    "limited links",
    "disk stalls",
    "controller transfers",
    "leader transfers",
    "upgrades",
    "rollbacks",
};

}  // namespace

FaultInjector::FaultInjector(BrokerCluster& cluster, const FaultOptions& options)
    : cluster_(cluster), context_(cluster.context()), oldest_version_(options.oldest_version) {
    for (NodeId id = 1; id <= cluster.size(); ++id) builds_[id] = cluster.host(id).max_version();
    if (options.mean_interval_ms == 0) return;
    SeededRandom random(~options.seed);
    for (std::uint64_t at_ms = random.below(2 * options.mean_interval_ms);
         at_ms < options.duration_ms; at_ms += random.below(2 * options.mean_interval_ms)) {
        Fault fault;
        fault.kind = static_cast<Kind>(random.below(static_cast<std::uint64_t>(Kind::kUpgrade)));
        // A long fault outlasts a request timeout, a session and the rebalance after it.
        const std::uint64_t long_ms = random.chance(1, 3) ? 6'000 : 2'500;
        fault.duration_ms = 20 + random.below(random.chance(1, 2) ? 400 : long_ms);
        fault.broker = random.next();
        fault.hits_controller = random.chance(1, 2);
        fault.choice = random.next();
        fault.fails_disk = options.seed % 2 == 0 && (fault.choice >> 16) % 3 == 0;
        if (oldest_version_ < cluster::kMaxClusterVersion && random.chance(1, 2))
            fault.kind = random.chance(3, 4) ? Kind::kUpgrade : Kind::kRollback;
        const std::uint32_t number = planned_++;
        if (options.only && std::ranges::count(*options.only, number) == 0) continue;
        context_.after_ms(at_ms, [this, fault] { inject(fault); });
    }
}

std::string FaultInjector::repair() {
    if (unrepaired_ > 0) return "a fault has not ended";
    if (!cluster_.is_healthy()) return "a broker is not live or has stale metadata";
    for (NodeId id = 1; id <= cluster_.size(); ++id) {
        if (cluster_.host(id).max_version() == cluster::kMaxClusterVersion) continue;
        change_build({}, cluster_.host(id), cluster::kMaxClusterVersion);
        return "a broker runs an older build";
    }
    for (BrokerHost* const host : cluster_.members())
        if (host->member().state().cluster_version() < cluster::kMaxClusterVersion)
            return "the cluster version was not raised";
    return "";
}

void FaultInjector::inject(const Fault& fault) {
    const std::vector<BrokerHost*> members = cluster_.members();
    BrokerHost& drawn = *members[fault.broker % members.size()];
    // A fault that spares the controller often hits a coordinator of groups instead.
    BrokerHost* chosen = fault.hits_controller ? cluster_.controller() : nullptr;
    if (!fault.hits_controller && (fault.choice >> 20) % 2 == 0)
        chosen = cluster_.some_log_leader(fault.choice >> 21);
    BrokerHost& target = chosen != nullptr ? *chosen : drawn;
    const std::string_view name = kFaultNames.at(static_cast<std::size_t>(fault.kind));
    context_.count(name);
    context_.trace("FAULT {}: broker {}, {} ms", name, target.id(), fault.duration_ms);
    move_replicas(drawn, fault.choice >> 8);
    if (fault.fails_disk && target.fail_second_disk()) repair_disk_after(fault, target);
    switch (fault.kind) {
        case Kind::kKill: target.crash(testing::CrashKind::kKill); break;
        case Kind::kPowerCut: target.crash(testing::CrashKind::kPower); break;
        case Kind::kPowerCutDuringWrite: target.cut_power_during_write(); break;
        case Kind::kGracefulRestart: target.shut_down(); break;
        case Kind::kClusterPowerCut:
            for (BrokerHost* const host : members) {
                host->crash(testing::CrashKind::kPower);
                restart_after(*host, context_.between(1, 300));
            }
            return;
        case Kind::kPause:
        case Kind::kIsolation:
        case Kind::kOneWayPartition:
        case Kind::kLimitedLink:
        case Kind::kDiskStall:
        case Kind::kBadWeather: return inject_lasting_fault(fault, target);
        case Kind::kControllerTransfer:
        case Kind::kLeaderTransfer: return transfer(fault, drawn);
        case Kind::kUpgrade: {
            const auto oldest =
                std::ranges::min_element(builds_, {}, [](const auto& each) { return each.second; });
            return change_build(fault, cluster_.host(oldest->first), cluster::kMaxClusterVersion);
        }
        case Kind::kRollback: return change_build(fault, target, oldest_version_);
    }
    restart_after(target, fault.duration_ms);
}

// The end of one network partition also ends those that overlap with it.
void FaultInjector::inject_lasting_fault(const Fault& fault, BrokerHost& target) {
    PeerNetwork& network = cluster_.network();
    std::vector<testing::SimAddress> all;
    for (NodeId id = 1; id <= cluster_.size(); ++id) all.push_back(id);
    if (fault.kind == Kind::kPause && target.is_running()) target.set_paused(true);
    if (fault.kind == Kind::kBadWeather) network.set_bad_weather(true);
    if (fault.kind == Kind::kLimitedLink)
        network.uplink(target.id()).set_rate(4'000 + fault.choice % 40'000);
    if (fault.kind == Kind::kDiskStall)
        target.disk_delay().set(fault.choice % 2 == 0 ? DiskDelay::kHangsMs : fault.choice % 1'500,
                                fault.choice % 3 == 0 ? "data" : "");
    if (fault.kind == Kind::kIsolation) network.links().partition(all, {target.id()});
    if (fault.kind == Kind::kOneWayPartition) {
        const bool is_deaf = fault.choice % 2 == 0;
        for (const NodeId other : all)
            network.links().cut(is_deaf ? other : target.id(), is_deaf ? target.id() : other);
    }
    ++unrepaired_;
    context_.after_ms(fault.duration_ms, [this, &network, &target, kind = fault.kind] {
        --unrepaired_;
        context_.trace("END of {}: broker {}", kFaultNames.at(static_cast<std::size_t>(kind)),
                       target.id());
        if (kind == Kind::kPause) return target.set_paused(false);
        if (kind == Kind::kBadWeather) return network.set_bad_weather(false);
        if (kind == Kind::kLimitedLink) return network.uplink(target.id()).set_rate(0);
        if (kind == Kind::kDiskStall) return target.disk_delay().set(0);
        network.links().heal();
    });
}

// Two lost disks could hold the only replicas of a record, so at most one is replaced.
void FaultInjector::repair_disk_after(const Fault& fault, BrokerHost& target) {
    const bool replaces = (fault.choice >> 5) % 2 == 0 && cluster_.claim_loss();
    context_.count(replaces ? "replaced disks" : "failed disks");
    ++unrepaired_;
    context_.after_ms(500 + 2 * fault.duration_ms, [this, &target, replaces] {
        --unrepaired_;
        target.repair_second_disk(replaces);
        restart_after(target, 100);
    });
}

void FaultInjector::transfer(const Fault& fault, BrokerHost& target) {
    if (!target.is_running()) return;
    node::OperationRequest request{.to = std::to_string(target.id())};
    const std::vector<std::string> topics = target.broker().topic_names();
    if (fault.kind == Kind::kLeaderTransfer && !topics.empty())
        request.topic = topics[fault.choice % topics.size()];
    call_admin(context_, target, "transfer", request);
    if (fault.kind != Kind::kLeaderTransfer) return;
    // Half of these faults also move the coordinator logs, which no list of topics has.
    for (std::uint32_t number = 1; number <= cluster::kCoordinatorLogs; ++number) {
        if (fault.choice / 64 % 2 == 0 ||
            target.member().state().find_topic(cluster::coordinator_log_name(number)) == nullptr)
            continue;
        request.topic = cluster::kCoordinatorTopic;
        request.partition = std::to_string(number);
        call_admin(context_, target, "transfer", request);
        context_.count("coordinator logs moved");
    }
}

void FaultInjector::move_replicas(BrokerHost& host, std::uint64_t choice) {
    const std::vector<std::string> directories = host.config().node_dirs();
    if (!host.is_running() || directories.size() < 2) return;
    const std::vector<std::string> topics = host.broker().topic_names();
    if (topics.empty()) return;
    connection_.connect(host.id());
    connection_.send(
        wire::AlterReplicaLogDirsRequest{
            {{directories[choice % 2], {{topics[choice / 2 % topics.size()], {0}}}}}},
        {}, [](ErrorCode, const auto&) {});
}

void FaultInjector::change_build(const Fault& fault, BrokerHost& host,
                                 cluster::ClusterVersion version) {
    cluster_.versions().check_disk(host);
    builds_[host.id()] = version;
    if (fault.choice % 3 == 1)
        host.crash(testing::CrashKind::kPower);
    else
        host.shut_down();
    restart_after(host, fault.duration_ms / 4);
}

void FaultInjector::restart_after(BrokerHost& host, std::uint64_t delay_ms) {
    constexpr std::uint64_t kPollMs = 50;
    ++unrepaired_;
    context_.after_ms(
        delay_ms, [this, &host, incarnation = host.incarnation(), was_running = host.is_running()] {
            --unrepaired_;
            if (!host.is_running()) return start(host);
            if (was_running && host.incarnation() == incarnation) restart_after(host, kPollMs);
        });
}

void FaultInjector::start(BrokerHost& host) {
    if (host.is_retired()) return;
    cluster::ClusterVersion& build =
        builds_.try_emplace(host.id(), host.max_version()).first->second;
    const bool is_rollback = build < host.max_version();
    host.install(build);
    Status started = host.start();
    if (started && is_rollback) context_.count("rollbacks accepted");
    if (!started && started.error().code == Errc::kUnsupported) {
        cluster_.versions().check_rejected_rollback(host, started.error());
        build = cluster::kMaxClusterVersion;
        host.install(build);
        started = host.start();
    }
    if (!started)
        context_.fail("broker-failed", "broker {} did not restart: {}", host.id(),
                      started.error().to_string());
}

}  // namespace walrus::broker_sim
