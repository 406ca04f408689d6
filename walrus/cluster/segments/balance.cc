#include "walrus/cluster/segments/balance.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "walrus/cluster/metadata/placement.h"

namespace walrus::cluster {
namespace {

// Clients ask nothing of a companion's leader.
bool is_led(const Topic& topic) {
    return topic.last().state == SegmentState::kOpen && !topic.is_companion();
}

}  // namespace

std::vector<LeaderMove> plan_balance(const ClusterData& data, std::size_t most) {
    std::map<NodeId, std::uint64_t> led;
    for (const auto& [id, node] : data.nodes)
        if (node.state == NodeState::kLive) led[id] = 0;
    for (const auto& [id, topic] : data.topics) {
        const auto leader = led.find(topic.last().leader.node);
        if (is_led(topic) && leader != led.end()) ++leader->second;
    }
    std::vector<LeaderMove> moves;
    for (const auto& [id, topic] : data.topics) {
        if (moves.size() == most) break;
        const Segment& last = topic.last();
        const auto leader = led.find(last.leader.node);
        if (!is_led(topic) || leader == led.end() || !can_place(data, topic.config)) continue;
        if (!topic.config.assigned.empty()) {
            const NodeId preferred = topic.config.assigned.front();
            if (preferred != leader->first && led.contains(preferred))
                moves.push_back({{id, last.number}, leader->first, preferred});
            continue;
        }
        // Who has a copy already knows the producers, and has what readers want in its memory.
        const auto least = std::ranges::min_element(led, {}, [&](const auto& share) {
            return std::tuple(share.second, !last.has_replica(share.first));
        });
        if (least->second + 1 >= leader->second) continue;
        --leader->second;
        ++least->second;
        moves.push_back({{id, last.number}, leader->first, least->first});
    }
    return moves;
}

}  // namespace walrus::cluster
