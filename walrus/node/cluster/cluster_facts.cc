#include "walrus/node/cluster/cluster_facts.h"

#include "walrus/cluster/metadata/output_status.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/cluster/segments/repair/missing_replicas.h"

namespace walrus::node {
namespace {

bool serves(const cluster::ClusterState& state, cluster::NodeId id) {
    const cluster::Node* const node = state.node(id);
    return node != nullptr && node->serves();
}

void count(const cluster::ClusterState& state, const cluster::Topic& topic,
           const cluster::Segment& segment, ClusterFacts& facts) {
    ++facts.segments;
    for (const cluster::ReplicaId& replica : segment.replicas) {
        ++facts.copies[replica.node];
        BrokerShare& share = facts.shares[replica.node];
        if (!replica.is_incomplete()) share.sealed_bytes += segment.bytes;
        if (segment.state == cluster::SegmentState::kOpen && !topic.is_companion()) {
            ++share.open_replicas;
            share.leaders += replica.node == segment.leader.node ? 1 : 0;
        }
        const cluster::Node* const node = state.node(replica.node);
        if (node == nullptr || !node->serves()) continue;
        if (node->state == cluster::NodeState::kDraining &&
            segment.state == cluster::SegmentState::kSealed) {
            ++facts.draining.replicas;
            facts.draining.bytes += segment.bytes;
        }
    }
    // A segment whose records are all lost has nothing to replicate.
    if (segment.length == 0 && segment.lost_records > 0) return;
    if (cluster::is_disposable(state, topic, segment)) return;
    const bool is_under_replicated =
        cluster::live_replicas(state.data(), segment) < topic.config.replication_factor;
    if (is_under_replicated) ++facts.under_replicated;
    if (!is_under_replicated && !cluster::is_pinned(topic.config)) return;
    const std::size_t missing = cluster::repairable_replicas(state.data(), topic.config, segment);
    facts.to_repair.replicas += missing;
    facts.to_repair.bytes += missing * segment.bytes;
}

}  // namespace

void ClusterCount::count_nodes() {
    facts_.nodes = facts_.live_nodes = 0;
    for (const auto& [id, node] : member_.state().data().nodes) {
        if (node.state == cluster::NodeState::kRemoved) continue;
        ++facts_.nodes;
        if (node.serves()) ++facts_.live_nodes;
    }
}

bool ClusterCount::go_on() {
    constexpr std::uint64_t kSegmentsPerTurn = 1'000;
    const cluster::ClusterState& state = member_.state();
    const auto visit = [&](const cluster::Topic& topic, const cluster::Segment& segment) {
        count(state, topic, segment, facts_);
        if (!cluster::is_disposable(state, topic, segment)) racks_.visit(topic, segment);
        space_.visit(topic, segment);
        if (&segment != &topic.last()) return 1U;
        ++facts_.topics;
        const bool is_open = segment.state == cluster::SegmentState::kOpen;
        if (is_open && segment.leader == member_.self()) ++facts_.segments_led;
        if (topic.is_companion()) return 1U;  // Compaction output is read without a leader.
        if (!is_open || !serves(state, segment.leader.node)) ++facts_.without_leader;
        return 1U;
    };
    if (cursor_.advance(state.data(), kSegmentsPerTurn, visit)) return true;
    count_nodes();
    facts_.rack_risks = racks_.risks();
    facts_.disk_shortages = space_.shortages();
    facts_.worst_loss = space_.worst_loss();
    return false;
}

std::string_view node_state_name(cluster::NodeState state) {
    switch (state) {
        case cluster::NodeState::kLive: return "live";
        case cluster::NodeState::kDown: return "down";
        case cluster::NodeState::kDraining: return "draining";
        case cluster::NodeState::kRemoved: return "removed";
    }
    return "unknown";
}

std::string_view segment_state_name(cluster::SegmentState state) {
    switch (state) {
        case cluster::SegmentState::kOpen: return "open";
        case cluster::SegmentState::kSealing: return "sealing";
        case cluster::SegmentState::kSealed: return "sealed";
    }
    return "unknown";
}

}  // namespace walrus::node
