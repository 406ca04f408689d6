#include "walrus/simulator/broker/operator/disaster.h"

#include <algorithm>

#include "walrus/broker/topics/topic_names.h"
#include "walrus/recovery/recovery.h"

namespace walrus::broker_sim {
namespace {

bool has_no_lag(BrokerCluster& cluster, BrokerHost& host) {
    return std::ranges::all_of(cluster.checked_partitions(), [&](CheckedPartition* each) {
        const std::string name =
            broker::cluster_topic_name(each->partition().topic, each->partition().partition);
        const cluster::Topic& partition = *host.member().state().find_topic(name);
        const Offset end{each->checker().known_end()};
        return end <= partition.last().base || !partition.last().has_replica(host.id()) ||
               host.shard_of(name)->readable_end(partition.id) >= end;
    });
}

}  // namespace

Disaster::Disaster(BrokerCluster& cluster) : cluster_(cluster) {
    SimContext& context = cluster.context();
    const std::vector<BrokerHost*> members = cluster.members();
    const bool can_recover =
        members.size() > 1 && (members.size() == cluster.replicas() || cluster.bucket() != nullptr);
    const bool restores = cluster.bucket() != nullptr && (!can_recover || context.one_in(2));
    if (!restores && !can_recover) return;
    BrokerHost* host = restores ? nullptr : context.pick(members);
    // The cluster has reported that no replica is missing.  A follower of an open segment may still
    // lack the last records, and its own end offset shows that.
    if (!restores && !context.run_until([&] { return has_no_lag(cluster, *host); }, 30'000))
        context.fail("no-progress", "broker {} does not receive the last records", host->id());
    for (BrokerHost* const each : members)
        each == host ? each->crash(testing::CrashKind::kPower) : each->retire();
    // The simulated network has no handshake that would reject the former cluster's last frames.
    context.run_until([] { return false; }, 4'000);
    cluster.forget_history();
    context.trace("operator: {} the cluster", restores ? "restore" : "recover");
    context.count(restores ? "clusters restored" : "clusters recovered");
    if (restores) {
        host = &cluster.add_host();
        host->install(cluster::kMaxClusterVersion);
        host->config().restore_from_object_store = true;
    }
    Status status = restores ? Status() : recover(*host);
    if (status) status = host->start();
    if (!status) {
        context.fail("broker-failed", "the cluster does not come back: {}", status.error().message);
        return;
    }
    for (CheckedPartition* const each : cluster.checked_partitions())
        readers_.emplace_back(cluster, each->partition(), 200,
                              [each](const FetchedRange& range) { each->checker().check(range); });
}

Status Disaster::recover(BrokerHost& survivor) {
    recovery::BrokerDirectories directories{survivor.config().cluster_dir()};
    for (const std::string& each : survivor.config().node_dirs())
        if (each != survivor.config().node_dir()) directories.extra.push_back(each + "/cluster");
    SeededRandom random(survivor.platform().clock().monotonic_ns());
    const auto outcome =
        recovery::recover(survivor.disk(), {.brokers = {directories},
                                            .confirm = [](const auto&) { return true; },
                                            .clock = &survivor.platform().clock(),
                                            .random = &random});
    return outcome ? Status() : outcome.error();
}

std::string Disaster::finish() {
    for (std::size_t i = 0; i < readers_.size(); ++i) {
        CheckedPartition& each = *cluster_.checked_partitions()[i];
        if (readers_[i].position() < each.checker().known_end())
            return fmt::format("only {} of the {} offsets of {}-{} have come back",
                               readers_[i].position(), each.checker().known_end(),
                               each.partition().topic, each.partition().partition);
        each.checker().check_hidden_records();
    }
    return "";
}

}  // namespace walrus::broker_sim
