// Partitions that an operator wants on certain nodes.  The controller moves them there.
#include <fmt/format.h>

#include <set>

#include "walrus/broker/cluster_broker.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/cluster/metadata/placement.h"

namespace walrus::broker {

Assignment ClusterPartition::assignment() const {
    const cluster::Topic* const found = topic();
    if (found == nullptr || found->config.assigned.empty()) return {};
    const std::vector<cluster::NodeId>& assigned = found->config.assigned;
    std::set<cluster::NodeId> adding;
    std::set<cluster::NodeId> removing;
    for (const cluster::Topic* part : {found, core_.topic(found->compacted.companion)}) {
        if (part == nullptr) continue;
        for (const auto& [number, segment] : part->segments) {
            if (segment.replicas.empty()) continue;
            for (const cluster::NodeId node : assigned)
                if (!segment.has_replica(node)) adding.insert(node);
            for (const cluster::ReplicaId& stray : cluster::stray_copies(found->config, segment))
                removing.insert(stray.node);
        }
    }
    return {{assigned.begin(), assigned.end()},
            {adding.begin(), adding.end()},
            {removing.begin(), removing.end()}};
}

Result<cluster::TopicConfig> ClusterBroker::assigned_to(cluster::TopicConfig config,
                                                        const std::vector<BrokerId>& nodes) const {
    if (!nodes.empty() && nodes.size() != config.replication_factor) {
        auto changed = core_.configs.changed(
            config, {{std::string(kReplicationConfig), std::to_string(nodes.size())}});
        if (!changed) return changed;
        config = *std::move(changed);
    }
    config.assigned.assign(nodes.begin(), nodes.end());
    for (const BrokerId id : nodes) {
        const cluster::Node* const node = core_.state().node(static_cast<cluster::NodeId>(id));
        if (node == nullptr || node->state == cluster::NodeState::kRemoved)
            return Error{
                Errc::kInvalidArgument,
                fmt::format("cannot assign a replica to broker {}: the cluster has no such broker",
                            id)};
    }
    if (const char* fault = cluster::fault_of(config)) return Error{Errc::kInvalidArgument, fault};
    return config;
}

void ClusterBroker::assign(const TopicPartition& place, std::vector<BrokerId> nodes,
                           StatusCallback done) {
    if (find(place.topic, place.partition) == nullptr) return done(no_topic(place.topic));
    auto make = [this, place, nodes = std::move(nodes)]() -> Result<cluster::CommandBody> {
        const cluster::Topic* const topic = core_.find(place.topic, place.partition);
        if (topic == nullptr) return no_topic(place.topic);
        auto config = assigned_to(topic->config, nodes);
        if (!config) return std::move(config).error();
        return cluster::CommandBody(cluster::UpdateTopic{topic->id, topic->version, *config});
    };
    proposer_.propose(
        std::move(make), [done = std::move(done)](const Result<cluster::CommandResult>& result) {
            if (!result) return done(result.error());
            done(result->applied() ? Status() : command_error("assignment", result->outcome));
        });
}

void ClusterBroker::elect_preferred(const TopicPartition& place, StatusCallback done) {
    const cluster::Topic* const topic = core_.find(place.topic, place.partition);
    if (topic == nullptr) return done(no_topic(place.topic));
    const std::vector<cluster::NodeId>& assigned = topic->config.assigned;
    if (assigned.empty() || assigned.front() == core_.leader_of(*topic))
        return done(
            Error{Errc::kAlreadyExists,
                  "no election is needed: the preferred replica already leads the partition"});
    core_.cluster_member->operate(
        {member::OperationKind::kTransferTopic, assigned.front(), topic->name},
        core_.options.patience_ms, [done = std::move(done)](const Result<std::string>& said) {
            done(said ? Status() : said.error());
        });
}

}  // namespace walrus::broker
