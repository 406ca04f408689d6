#include "walrus/cluster/metadata/racks.h"

#include <algorithm>
#include <string>
#include <utility>

#include "walrus/base/text.h"

namespace walrus::cluster {
namespace {

constexpr std::string_view kRackEntries = "cluster/rack/";

}  // namespace

std::string_view rack_of(const ClusterData& data, NodeId node) {
    const auto found = data.racks.find(node);
    return found == data.racks.end() ? std::string_view() : found->second;
}

SetNotes announce_rack(NodeId node, std::string_view rack) {
    return {
        {{.name = std::string(kRackEntries) + std::to_string(node), .text = std::string(rack)}}};
}

void index_rack(ClusterData& data, std::string_view entry, std::string_view text) {
    if (!entry.starts_with(kRackEntries)) return;
    const auto node = parse_number<NodeId>(entry.substr(kRackEntries.size()));
    if (!node || entry.substr(kRackEntries.size()) != std::to_string(*node)) return;
    if (text.empty())
        data.racks.erase(*node);
    else
        data.racks[*node] = text;
}

std::size_t replicas_in_rack_of(const ClusterData& data, std::span<const ReplicaId> replicas,
                                NodeId node, NodeId except) {
    const std::string_view rack = rack_of(data, node);
    return static_cast<std::size_t>(std::ranges::count_if(replicas, [&](const ReplicaId& replica) {
        return replica.node != except && rack_of(data, replica.node) == rack;
    }));
}

BrokerLoads empty_loads(const ClusterData& data) {
    BrokerLoads loads;
    for (const auto& [id, node] : data.nodes)
        if (node.state == NodeState::kLive) loads[id] = 0;
    return loads;
}

std::optional<ReplicaMove> best_replica_move(const ClusterData& data,
                                             std::span<const ReplicaId> replicas,
                                             const BrokerLoads& loads, std::uint64_t min_difference,
                                             NodeId pinned, const Segment* home) {
    std::optional<ReplicaMove> best;
    std::pair<std::size_t, std::int64_t> best_gain;
    for (const ReplicaId& replica : replicas) {
        const NodeId from = replica.node;
        if (from == pinned || !loads.contains(from)) continue;
        if (home != nullptr && home->has_replica(from)) continue;
        const std::uint64_t load = loads.at(from);
        const std::size_t neighbours = replicas_in_rack_of(data, replicas, from, from);
        for (const auto& [to, other_load] : loads) {
            if (home != nullptr && !home->has_replica(to)) continue;
            const bool evens_load = other_load + std::max(min_difference, load / 10) <= load;
            if (!evens_load && (neighbours == 0 || data.racks.empty())) continue;
            if (std::ranges::count(replicas, to, &ReplicaId::node) > 0) continue;
            const std::size_t neighbours_after = replicas_in_rack_of(data, replicas, to, from);
            if (neighbours_after + (evens_load ? 0 : 1) > neighbours) continue;
            const std::pair gain(neighbours - neighbours_after,
                                 static_cast<std::int64_t>(load - other_load));
            if (best && gain <= best_gain) continue;
            best = {from, to};
            best_gain = gain;
        }
    }
    return best;
}

}  // namespace walrus::cluster
