#include "walrus/cluster/metadata/removed_brokers.h"

#include <algorithm>

#include "walrus/cluster/metadata/reassignment.h"

namespace walrus::cluster {

std::string decommission_note(NodeId broker) {
    return "cluster/decommission/" + std::to_string(broker);
}

std::optional<TopicConfig> without_removed_brokers(const ClusterState& state,
                                                   const TopicConfig& config) {
    const auto is_removed = [&](NodeId id) {
        const Node* const node = state.node(id);
        return node != nullptr && node->state == NodeState::kRemoved;
    };
    const Reassignment reassignment = reassignment_of(config);
    const bool is_target = std::ranges::any_of(reassignment.target, is_removed);
    const bool is_assigned = std::ranges::any_of(config.assigned, is_removed);
    if (!is_target && !is_assigned) return std::nullopt;
    TopicConfig released = config;
    if (is_target) set_reassignment(released, {.original = reassignment.original});
    if (is_assigned) released.assigned.clear();
    return released;
}

}  // namespace walrus::cluster
