#include "walrus/cluster/member/operations/evacuation.h"

#include <algorithm>

#include "walrus/cluster/member/operations/unclean_sealer.h"
#include "walrus/cluster/member/operators.h"
#include "walrus/cluster/metadata/output_status.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/cluster/metadata/removed_brokers.h"

namespace walrus::member {

std::optional<Evacuation::Pass> Evacuation::advance(Mode mode) {
    if (pending_.count() > 0) return std::nullopt;
    if (std::exchange(mode_, mode) != mode) {
        cursor_ = {};
        pass_ = {};
    }
    stuck_.reset();
    const auto visit = [&](const cluster::Topic& topic, const cluster::Segment& segment) {
        bool has_acted = segment.has_replica(broker_) && visit_replica(topic, segment);
        if (&segment == &topic.last() && !topic.is_companion()) has_acted |= visit_partition(topic);
        return has_acted ? kChecksPerStep / kCommandsPerStep : 1;
    };
    if (cursor_.advance(context_.state.data(), kChecksPerStep, visit)) return std::nullopt;
    return std::exchange(pass_, {});
}

bool Evacuation::visit_partition(const cluster::Topic& partition) {
    pass_.demand.add(partition);
    const cluster::TopicConfig& config = partition.config;
    if (std::ranges::count(cluster::reassignment_of(config).target, broker_) > 0)
        ++pass_.reassignments;
    if (std::ranges::count(config.assigned, broker_) > 0) ++pass_.assignments;
    if (mode_ != Mode::kEndAssignments) return false;
    auto released = cluster::without_removed_brokers(context_.state, config);
    if (!released) return false;
    pending_.propose(context_,
                     cluster::UpdateTopic{partition.id, partition.version, *std::move(released)});
    return true;
}

bool Evacuation::is_stuck(const cluster::Topic& topic, const cluster::Segment& segment) {
    if (segment.state != cluster::SegmentState::kSealing) return false;
    if (!stuck_) stuck_ = context_.stuck_seals();
    const cluster::SegmentKey key{topic.id, segment.number};
    // A seal that has fenced enough replicas is merely slow.
    return stuck_->contains(key) &&
           !context_.segments.node().controller().coordinator(key)->fenced();
}

bool Evacuation::visit_replica(const cluster::Topic& topic, const cluster::Segment& segment) {
    ++pass_.replicas;
    const bool waits = is_stuck(topic, segment);
    if (pass_.can_move)
        pass_.can_move = check_replica_can_move(context_.state, broker_, topic, segment, waits);
    if (mode_ != Mode::kMoveReplicas) return false;
    if (cluster::is_unused_output(context_.state, topic)) {
        // If its compaction finishes first, the version changes and the output stays.
        pending_.propose(context_, cluster::DeleteTopic{topic.id, topic.version});
        return true;
    }
    if (waits && topic.is_companion()) {
        pending_.propose(context_, discard_last_segment(topic, context_.wall_ms()));
        return true;
    }
    return segment.state == cluster::SegmentState::kOpen && end_open_segment(topic);
}

bool Evacuation::end_open_segment(const cluster::Topic& topic) {
    constexpr std::uint64_t kRollTimeoutMs = 1'000;
    const cluster::ClusterState& state = context_.state;
    const cluster::Segment& open = topic.last();
    // A leader rolls a segment only if another can follow, and only after it has read the producer
    // state from the earlier segments.
    const bool has_no_successor =
        !state.node(broker_)->serves() && !cluster::can_place(state.data(), topic.config);
    const bool is_unreadable_output =
        topic.is_companion() && std::ranges::any_of(topic.segments, [&](const auto& entry) {
            return has_no_live_replica(state, entry.second);
        });
    if (has_no_successor || is_unreadable_output) {
        pending_.propose(context_, cluster::BeginSeal{{topic.id, open.number}, open.epoch});
        return true;
    }
    if (open.leader.node == broker_) return false;  // It hands the partition over, or fails over.
    const Operation roll{.kind = OperationKind::kTransferTopic, .topic = topic.name};
    context_.calls.call(open.leader.node, encode(roll, kRollTimeoutMs),
                        context_.now_ms() + kRollTimeoutMs, [](const Result<std::string>&) {});
    return true;
}

}  // namespace walrus::member
