#include "walrus/simulator/broker/checkers/health_checker.h"

#include <algorithm>

#include "walrus/broker/topics/topic_checks.h"
#include "walrus/cluster/metadata/entry_classes.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/node/admin/admin_documents.h"
#include "walrus/node/cluster/cluster_facts.h"

namespace walrus::broker_sim {
namespace {

// Returns true if every shard has the same metadata of its partitions as the main loop.
bool shards_are_current(BrokerHost& host) {
    for (const auto& [id, partition] : host.member().state().data().topics) {
        const cluster::Topic* const known = host.shard_of(partition.name)->state().topic(id);
        if (known == nullptr) return false;
        cluster::Topic completed = *known;
        completed.cursors = partition.cursors;
        if (completed != partition) return false;
    }
    return true;
}

std::string check_broker(BrokerHost& host) {
    if (!shards_are_current(host)) return "a shard has other metadata than its broker";
    if (!node::readiness(*host.platform().admin()).is_ready) return "a broker is not ready";
    if (host.member().damaged_copies() > 0) return "a broker has corrupt replicas";
    std::uint64_t assigned = 0;
    for (const auto& [id, partition] : host.member().state().data().topics)
        for (const auto& [number, segment] : partition.segments)
            assigned +=
                std::ranges::count(segment.replicas, host.id(), &cluster::ReplicaId::node) > 0;
    const std::uint64_t stored = host.member().replica_usage().replicas;
    return stored <= assigned
               ? ""
               : fmt::format("broker {} has {} orphaned replicas", host.id(), stored - assigned);
}

}  // namespace

void trace_state(BrokerCluster& cluster) {
    const SimContext& context = cluster.context();
    for (BrokerHost* const host : cluster.members()) {
        for (const std::string& path : host->disk().files())
            context.trace("FILE {} {}", path,
                          host->disk().read_file(path).value_or(std::vector<std::byte>()).size());
        if (!host->is_running()) continue;
        const auto facts = host->member().metadata_facts();
        context.trace(
            "BROKER {}: controller {}, {} voters, {} learners, applied index {}, {} replicas, {} "
            "bytes",
            host->id(), host->member().controller(), facts.voters.size(), facts.learners.size(),
            facts.applied_index, host->member().replica_usage().replicas,
            host->disk().used_bytes());
    }
    if (cluster.controller() == nullptr) return;
    for (const auto& [id, partition] : cluster.controller()->member().state().data().topics) {
        for (const auto& [number, segment] : partition.segments) {
            std::string replicas;
            for (const cluster::ReplicaId& each : segment.replicas)
                replicas += fmt::format(" {}", each.node);
            context.trace("SEGMENT {} #{}: state {}, base {}, {} records, leader {}, replicas{}",
                          partition.name, number, static_cast<int>(segment.state),
                          segment.base.value, segment.length, segment.leader.node, replicas);
        }
    }
}

std::string check_health(BrokerCluster& cluster) {
    SimContext& context = cluster.context();
    BrokerHost& first = cluster.first_member();
    const cluster::ClusterState& state = first.member().state();
    for (BrokerHost* const host : cluster.members()) {
        if (host->member().state().applied_index() != state.applied_index())
            return "the brokers have not applied the same metadata";
        if (std::string problem = check_broker(*host); !problem.empty()) return problem;
    }
    node::ClusterCount count(first.member());
    while (count.go_on()) continue;
    if (count.facts().without_leader > 0) return "a partition has no leader";
    if (count.facts().under_replicated > 0) return "a segment is under-replicated";
    for (const auto& [id, partition] : state.data().topics)
        if (cluster::has_reassignment(partition.config)) return "a reassignment has not finished";
    if (const auto warnings = broker::topic_warnings(state); !warnings.empty())
        return warnings.front().message;

    for (BrokerHost* const host : cluster.members())
        if (host->member().state().state_hash() != state.state_hash())
            context.fail("history-hash", "the states of brokers {} and {} differ", first.id(),
                         host->id());
    for (const auto& [id, partition] : state.data().topics)
        for (const auto& [number, segment] : partition.segments)
            if (segment.state == cluster::SegmentState::kSealed && segment.sealed_ms == 0)
                context.fail("undated-segment", "segment {} of {} has no time for retention to use",
                             number, partition.name);
    if (const auto fault = fault_of(state.data())) context.fail("topic-torn", "{}", *fault);
    for (const auto& [name, entry] : state.data().notes)
        if (cluster::class_of_entry(name).has(cluster::EntryClass::kUnlisted))
            context.fail("unlisted-entry", "kEntryClasses has no row for '{}'", name);
    return "";
}

}  // namespace walrus::broker_sim
