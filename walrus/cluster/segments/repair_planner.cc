#include "walrus/cluster/segments/repair_planner.h"

#include <algorithm>

#include "walrus/cluster/metadata/segment_list.h"
#include "walrus/cluster/segments/retention.h"

namespace walrus::cluster {
namespace {

// A node that has not made its copy in so many looks at all segments is not waited for.
constexpr std::uint64_t kPatience = 60;

}  // namespace

void RepairPlanner::reset(std::uint64_t tick) {
    ticks_ = tick;
    asked_.clear();
}

void RepairPlanner::update(const Topic& topic, Output& out) {
    // It was configured just now, perhaps to have more copies, or something was sealed that has
    // few.
    const bool is_configured = topic.version == state_.applied_index();
    for (auto at = topic.segments.rbegin(); at != topic.segments.rend(); ++at) {
        if (is_configured || at->second.version == state_.applied_index())
            repair(topic, at->second, out);
        else if (at != topic.segments.rbegin())
            break;
    }
}

void RepairPlanner::tick(std::uint64_t tick, std::uint64_t wall_ms, Output& out) {
    ticks_ = tick;
    if (ticks_ % options_.propose_ticks == 0) ask_again(out);
    if (ticks_ % options_.monitor_ticks != 0) return;
    for (const auto& [id, topic] : state_.data().topics) {
        const SegmentNumber first = first_kept_segment(topic, wall_ms);
        if (first > topic.first().number || has_removable_segments(state_, topic))
            out.proposals.emplace_back(DropSegments{id, first});
        for (const auto& [number, segment] : topic.segments) repair(topic, segment, out);
    }
}

void RepairPlanner::repair(const Topic& topic, const Segment& segment, Output& out) {
    if (segment.state != SegmentState::kSealed || segment.replicas.empty()) return;
    const SegmentKey key{topic.id, segment.number};
    const std::vector<ReplicaId> dead = dead_copies(state_.data(), segment);
    const std::size_t live = segment.replicas.size() - dead.size();
    if (const auto awaited = awaited_nodes(state_.data(), topic.config, segment);
        !awaited.empty()) {
        for (const NodeId node : awaited) out.messages.push_back({self_, node, CopyRequest{key}});
        asked_.erase(key);
        return;
    }
    if (live < topic.config.replication_factor) {
        return ask_for_copies(key, segment, topic.config.replication_factor - live, out);
    }
    asked_.erase(key);
    if (!dead.empty()) {
        // Enough good copies are recorded: the others may be forgotten.
        out.proposals.emplace_back(
            ChangeReplicas{.key = key, .expect_version = segment.version, .remove = dead});
        return;
    }
    const std::vector<ReplicaId> strays = stray_copies(topic.config, segment);
    const auto stays = [&](NodeId id) {
        return segment.has_replica(id) && state_.node(id)->state == NodeState::kLive;
    };
    if (!strays.empty() && std::ranges::all_of(topic.config.assigned, stays))
        out.proposals.emplace_back(
            ChangeReplicas{.key = key, .expect_version = segment.version, .remove = strays});
}

// The same nodes until they have it: a large copy takes its time.
void RepairPlanner::ask_for_copies(const SegmentKey& key, const Segment& segment, std::size_t count,
                                   Output& out) {
    const auto [found, fresh] = asked_.try_emplace(key);
    Asked& asked = found->second;
    if (fresh || ticks_ - asked.since >= kPatience * options_.monitor_ticks)
        asked = {.since = ticks_, .wait = options_.propose_ticks};
    std::erase_if(asked.nodes, [&](NodeId id) {
        const Node* node = state_.node(id);
        return node == nullptr || node->state != NodeState::kLive ||
               is_live_copy(state_.data(),
                            segment.replica(id) == nullptr ? ReplicaId() : *segment.replica(id));
    });
    while (asked.nodes.size() < count) {
        const auto target = loads_.count(
            place_copy(state_.data(), segment, loads_.at(ticks_, state_.data()), asked.nodes));
        if (!target) break;
        asked.nodes.push_back(target->node);
    }
    for (const NodeId node : asked.nodes) out.messages.push_back({self_, node, CopyRequest{key}});
    asked.next = ticks_ + asked.wait;
    // Odd: the node takes another source each time, by its ticks.
    asked.wait = std::min<std::uint64_t>(2 * asked.wait, options_.monitor_ticks) | 1;
}

// A node that does not know yet that the segment is sealed does nothing.
void RepairPlanner::ask_again(Output& out) {
    for (auto at = asked_.begin(); at != asked_.end();) {
        const SegmentKey key = at->first;
        const bool is_due = at->second.next <= ticks_;
        ++at;
        if (!is_due) continue;
        const Segment* segment = state_.segment(key);
        if (segment == nullptr)
            asked_.erase(key);
        else
            repair(*state_.topic(key.topic), *segment, out);
    }
}

}  // namespace walrus::cluster
