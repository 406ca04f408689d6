// Partitions that an operator wants on certain nodes.  The controller moves them there.
#include <algorithm>
#include <set>

#include "walrus/broker/cluster_broker.h"
#include "walrus/broker/outcomes.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/reassignment.h"

namespace walrus::broker {

Assignment ClusterPartitionView::assignment() const {
    const cluster::Topic* const found = topic();
    if (found == nullptr) return {};
    const auto ids = [](const auto& nodes) {
        return std::vector<BrokerId>(nodes.begin(), nodes.end());
    };
    const cluster::Reassignment reassignment = cluster::reassignment_of(found->config);
    if (reassignment.is_running())
        return {ids(reassignment.target), ids(reassignment.adding()), ids(reassignment.removing()),
                true};
    const std::vector<cluster::NodeId>& assigned = found->config.assigned;
    // A broker that stands in for a dead one is not part of a reassignment.
    const bool has_stand_ins = std::ranges::any_of(assigned, [&](cluster::NodeId id) {
        const cluster::Node* const node = core_.state().node(id);
        return node == nullptr || node->state != cluster::NodeState::kLive;
    });
    if (assigned.empty() || reassignment.is_cancelled() || has_stand_ins) return {ids(assigned)};
    std::set<cluster::NodeId> adding;
    std::set<cluster::NodeId> removing;
    for (const cluster::Topic* part : {found, core_.topic(found->compacted.companion)}) {
        if (part == nullptr) continue;
        for (const auto& [number, segment] : part->segments) {
            if (segment.replicas.empty()) continue;
            // The empty last segment of an output may wait for lost brokers indefinitely.
            if (part->is_companion() && segment.state == cluster::SegmentState::kSealing) continue;
            for (const cluster::NodeId node : assigned)
                if (!segment.has_complete_replica(node)) adding.insert(node);
            for (const cluster::ReplicaId& stray : cluster::stray_copies(found->config, segment))
                removing.insert(stray.node);
        }
    }
    return {ids(assigned), ids(adding), ids(removing), !adding.empty() || !removing.empty()};
}

void ClusterBroker::assign(const TopicPartition& place, std::vector<BrokerId> nodes,
                           StatusCallback done) {
    if (find(place.topic, place.partition) == nullptr) return done(no_topic(place.topic));
    auto make = [this, place, nodes = std::move(nodes)]() -> Result<cluster::CommandBody> {
        const cluster::Topic* const topic = core_.find(place.topic, place.partition);
        if (topic == nullptr) return no_topic(place.topic);
        auto config = nodes.empty() ? without_target(*topic) : with_target(core_, *topic, nodes);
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
