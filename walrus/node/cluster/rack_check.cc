#include "walrus/node/cluster/rack_check.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/cluster/metadata/output_status.h"
#include "walrus/cluster/metadata/racks.h"
#include "walrus/node/cluster/stop_check.h"

namespace walrus::node {

RackCheck::RackCheck(const cluster::ClusterState& state, std::span<const cluster::NodeId> voters,
                     cluster::NodeId stopped) {
    const cluster::ClusterData& data = state.data();
    for (const auto& [id, node] : data.nodes)
        if (node.serves() && data.racks.contains(id)) racks_[data.racks.at(id)];
    for (auto& [name, rack] : racks_) {
        std::size_t surviving_voters = 0;
        for (const auto& [id, node] : data.nodes) {
            if (!node.serves() || id == stopped || rack_of(data, id) == name) continue;
            rack.survivors.push_back(id);
            surviving_voters += std::ranges::count(voters, id) > 0 ? 1 : 0;
        }
        rack.holds_quorum = 2 * surviving_voters <= voters.size();
    }
}

void RackCheck::visit(const cluster::Topic& partition, const cluster::Segment& segment) {
    if (segment.state == cluster::SegmentState::kSealed && segment.length == 0) return;
    for (auto& [name, rack] : racks_) {
        if (rack.last_stopped == partition.id) continue;
        std::size_t replicas = 0;
        for (const cluster::ReplicaId& replica : segment.replicas)
            replicas += std::ranges::binary_search(rack.survivors, replica.node) &&
                                segment.has_complete_replica(replica.node)
                            ? 1
                            : 0;
        if (stays_available(partition.config, segment, replicas, rack.survivors.size())) continue;
        rack.last_stopped = partition.id;
        if (rack.stopped_partitions++ == 0)
            rack.example = cluster::public_partition_name(partition);
    }
}

std::vector<std::string> RackCheck::risks() const {
    std::vector<std::string> risks;
    for (const auto& [name, rack] : racks_) {
        if (rack.holds_quorum)
            risks.push_back(fmt::format(
                "losing rack {} would leave the metadata without a quorum of voters", name));
        if (rack.stopped_partitions > 0)
            risks.push_back(
                fmt::format("losing rack {} would make {} partitions unavailable, such as {}", name,
                            rack.stopped_partitions, rack.example));
    }
    return risks;
}

}  // namespace walrus::node
