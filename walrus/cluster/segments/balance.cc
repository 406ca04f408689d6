#include "walrus/cluster/segments/balance.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <ranges>
#include <tuple>

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/reassignment.h"

namespace walrus::cluster {
namespace {

// Clients ask nothing of a companion's leader.
bool is_led(const Topic& topic) {
    return topic.last().state == SegmentState::kOpen && !topic.is_companion();
}

}  // namespace

bool BalancePlanner::collect(const ClusterData& data, std::size_t partitions) {
    auto at = data.topics.lower_bound(next_);
    for (; at != data.topics.end() && partitions > 0; ++at, --partitions) {
        const auto& [id, topic] = *at;
        next_ = id + 1;
        if (!is_led(topic)) continue;
        const auto before = std::next(topic.segments.rbegin());
        const std::vector<NodeId>& assigned = topic.config.assigned;
        leaderships_.push_back(
            {.key = {id, topic.last().number},
             .leader = topic.last().leader.node,
             .previous = before == topic.segments.rend() ? kNobody : before->second.leader.node,
             .preferred = assigned.empty() ? kNobody : assigned.front(),
             .may_move = can_place(data, topic.config) && !has_reassignment(topic.config)});
    }
    return at == data.topics.end();
}

std::vector<LeaderMove> BalancePlanner::plan(const ClusterData& data, std::size_t most) {
    std::map<NodeId, std::uint64_t> led;
    for (const auto& [id, node] : data.nodes)
        if (node.state == NodeState::kLive) led[id] = 0;
    std::erase_if(leaderships_, [&](const Leadership& each) { return !led.contains(each.leader); });
    if (leaderships_.empty()) return {};
    for (const Leadership& each : leaderships_) ++led[each.leader];
    const std::uint64_t share = leaderships_.size() / led.size();

    std::vector<LeaderMove> moves;
    const auto move = [&](Leadership& each, NodeId to) {
        --led[each.leader];
        ++led[to];
        each.may_move = false;
        moves.push_back({each.key, each.leader, to});
    };
    for (Leadership& each : leaderships_) {
        if (moves.size() == most) break;
        const auto previous = led.find(each.previous);
        if (!each.may_move) continue;
        if (each.preferred != kNobody) {
            each.may_move = false;
            if (each.preferred != each.leader && led.contains(each.preferred))
                move(each, each.preferred);
        } else if (previous != led.end() && previous->second < share && led[each.leader] > share &&
                   previous->second + 1 < led[each.leader]) {
            move(each, each.previous);
        }
    }
    const auto fewest = [&] { return std::ranges::min(led | std::views::values); };
    for (Leadership& each : leaderships_) {
        if (moves.size() == most) break;
        if (!each.may_move || led[each.leader] <= share || fewest() + 1 >= led[each.leader])
            continue;
        const auto topic = data.topics.find(each.key.topic);
        if (topic == data.topics.end()) continue;
        // Who has a copy already knows the producers, and has what readers want in its memory.
        const auto least = std::ranges::min_element(led, {}, [&](const auto& entry) {
            return std::tuple(entry.second, !topic->second.last().has_replica(entry.first));
        });
        move(each, least->first);
    }
    return moves;
}

std::vector<LeaderMove> plan_balance(const ClusterData& data, std::size_t most) {
    BalancePlanner planner;
    planner.collect(data, data.topics.size());
    return planner.plan(data, most);
}

}  // namespace walrus::cluster
