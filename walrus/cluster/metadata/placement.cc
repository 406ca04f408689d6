#include "walrus/cluster/metadata/placement.h"

#include <algorithm>
#include <tuple>

namespace walrus::cluster {
namespace {

std::vector<const Node*> live_nodes(const ClusterData& data) {
    std::vector<const Node*> live;
    for (const auto& [id, node] : data.nodes) {
        if (node.state == NodeState::kLive) live.push_back(&node);
    }
    return live;
}

std::uint64_t copies_on(const NodeLoads& loads, NodeId node) {
    const auto found = loads.find(node);
    return found == loads.end() ? 0 : found->second.copies;
}

// Assigned nodes in their order, then all others.
std::size_t rank_of(const TopicConfig& config, NodeId node) {
    return static_cast<std::size_t>(std::ranges::find(config.assigned, node) -
                                    config.assigned.begin());
}

// The first live node after `before` in the ring of ids.
const Node* after(const std::vector<const Node*>& live, NodeId before) {
    const auto next = std::ranges::find_if(live, [&](const Node* n) { return n->id > before; });
    return next == live.end() ? live.front() : *next;
}

}  // namespace

bool is_live_copy(const ClusterData& data, const ReplicaId& replica) {
    const auto found = data.nodes.find(replica.node);
    return found != data.nodes.end() && found->second.disk == replica.disk &&
           found->second.serves();
}

bool is_thin(const ClusterData& data, const Topic& topic) {
    if (!topic.config.assigned.empty()) {
        const bool has_too_many = topic.last().replicas.size() > topic.config.replication_factor;
        if (has_too_many || !awaited_nodes(data, topic.config, topic.last()).empty()) return true;
    }
    const auto live = std::ranges::count_if(
        topic.last().replicas, [&](const ReplicaId& copy) { return is_live_copy(data, copy); });
    const std::size_t possible =
        std::min<std::size_t>(topic.config.replication_factor, live_nodes(data).size());
    return static_cast<std::size_t>(live) < possible;
}

bool leans_on_draining(const ClusterData& data, const Topic& topic) {
    const Segment& last = topic.last();
    std::size_t staying = 0;
    std::size_t draining = 0;
    for (const ReplicaId& copy : last.replicas) {
        if (!is_live_copy(data, copy)) continue;
        ++(data.nodes.at(copy.node).state == NodeState::kDraining ? draining : staying);
    }
    return last.state == SegmentState::kOpen && draining > 0 && staying < last.ack_quorum &&
           can_place(data, topic.config);
}

NodeLoads node_loads(const ClusterData& data) {
    NodeLoads loads;
    for (const auto& [id, node] : data.nodes) loads[id];
    for (const auto& [id, topic] : data.topics) {
        for (const auto& [number, segment] : topic.segments) {
            for (const ReplicaId& replica : segment.replicas) ++loads[replica.node].copies;
            if (segment.state == SegmentState::kOpen) ++loads[segment.leader.node].leads;
        }
    }
    return loads;
}

bool can_place(const ClusterData& data, const TopicConfig& config) {
    return live_nodes(data).size() >= std::max(1U, config.min_ack);
}

std::optional<NextSegment> place_segment(const ClusterData& data, const PlacementRequest& request) {
    std::vector<const Node*> live = live_nodes(data);
    if (!can_place(data, request.config)) return {};
    const Node* leader = request.previous != nullptr ? after(live, request.previous->leader.node)
                                                     : live[request.spread % live.size()];
    for (const Node* node : live)
        if (rank_of(request.config, node->id) < rank_of(request.config, leader->id)) leader = node;
    const auto wanted =
        std::ranges::find_if(live, [&](const Node* node) { return node->id == request.leader; });
    if (wanted != live.end()) leader = *wanted;

    const NodeLoads counted = request.loads == nullptr ? node_loads(data) : NodeLoads();
    const NodeLoads& loads = request.loads == nullptr ? counted : *request.loads;
    std::ranges::sort(live, {}, [&](const Node* node) {
        const bool had_it = request.previous != nullptr && request.previous->has_replica(node->id);
        return std::tuple(node != leader, rank_of(request.config, node->id), !had_it,
                          copies_on(loads, node->id), node->id);
    });
    NextSegment next{
        .leader = {leader->id, leader->boot}, .wall_ms = request.wall_ms, .counts_leaders = true};
    for (const Node* node : live) {
        if (next.replicas.size() == request.config.replication_factor) break;
        next.replicas.push_back({node->id, node->disk});
    }
    return next;
}

std::optional<ReplicaId> place_copy(const ClusterData& data, const Segment& segment,
                                    const NodeLoads& loads, const std::vector<NodeId>& asked) {
    const Node* best = nullptr;
    for (const Node* node : live_nodes(data)) {
        const ReplicaId* held = segment.replica(node->id);
        if (held != nullptr && held->disk == node->disk) continue;
        if (std::ranges::find(asked, node->id) != asked.end()) continue;
        if (best == nullptr || copies_on(loads, node->id) < copies_on(loads, best->id)) best = node;
    }
    if (best == nullptr) return {};
    return ReplicaId{best->id, best->disk};
}

const NodeLoads& KnownLoads::at(std::uint64_t tick, const ClusterData& data) {
    constexpr std::uint64_t kCountTicks = 100;
    if (!counted_at_ || tick - *counted_at_ >= kCountTicks) {
        loads_ = node_loads(data);
        counted_at_ = tick;
    }
    return loads_;
}

std::optional<NextSegment> KnownLoads::count(std::optional<NextSegment> placed) {
    if (!placed) return placed;
    for (const ReplicaId& copy : placed->replicas) ++loads_[copy.node].copies;
    ++loads_[placed->leader.node].leads;
    return placed;
}

std::optional<ReplicaId> KnownLoads::count(std::optional<ReplicaId> placed) {
    if (placed) ++loads_[placed->node].copies;
    return placed;
}

std::vector<ReplicaId> dead_copies(const ClusterData& data, const Segment& segment) {
    std::vector<ReplicaId> dead;
    for (const ReplicaId& replica : segment.replicas) {
        if (!is_live_copy(data, replica)) dead.push_back(replica);
    }
    return dead;
}

std::vector<NodeId> awaited_nodes(const ClusterData& data, const TopicConfig& config,
                                  const Segment& segment) {
    std::vector<NodeId> awaited;
    for (const NodeId id : config.assigned) {
        const auto node = data.nodes.find(id);
        const bool is_live = node != data.nodes.end() && node->second.state == NodeState::kLive;
        if (is_live && !segment.has_replica(id)) awaited.push_back(id);
    }
    return awaited;
}

std::vector<ReplicaId> stray_copies(const TopicConfig& config, const Segment& segment) {
    std::vector<ReplicaId> strays;
    if (config.assigned.empty()) return strays;
    for (const ReplicaId& copy : segment.replicas)
        if (rank_of(config, copy.node) == config.assigned.size()) strays.push_back(copy);
    return strays;
}

}  // namespace walrus::cluster
