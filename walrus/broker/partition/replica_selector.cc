#include "walrus/broker/partition/replica_selector.h"

#include <optional>
#include <tuple>

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/segment_list.h"

namespace walrus::broker {
namespace {

// Returns the segment that stores `from`, which may be one of the compaction output, or null.
const cluster::Segment* segment_storing(const Core& core, const cluster::Topic& partition,
                                        Offset from) {
    if (from < partition.log_start_offset()) return nullptr;
    if (from >= partition.compacted.end) return cluster::segment_containing(partition, from);
    const cluster::Topic* const output = core.topic(partition.compacted.companion);
    if (output == nullptr) return nullptr;
    return cluster::segment_containing(*output, Offset{from - partition.compacted.base});
}

// A draining broker is about to stop, so its consumers move away before it does.
bool is_good_source(const Core& core, const cluster::Segment& segment,
                    const cluster::ReplicaId& replica) {
    return cluster::is_live_copy(core.state().data(), replica) &&
           core.state().node(replica.node)->state == cluster::NodeState::kLive &&
           !core.member->is_unreachable(replica.node) &&
           (segment.state == cluster::SegmentState::kSealed ||
            !core.member->is_lagging(segment.leader.node, replica.node));
}

}  // namespace

bool can_serve_as_follower(const Core& core, const cluster::Topic& partition, Offset from) {
    const cluster::Segment* const segment = segment_storing(core, partition, from);
    const cluster::ReplicaId* const own =
        segment == nullptr ? nullptr : segment->replica(core.self());
    if (own == nullptr || !is_good_source(core, *segment, *own)) return false;
    // Until this run is registered, the broker is replaying old metadata.
    if (core.state().node(core.self())->boot != core.member->self().boot) return false;
    const cluster::NodeId controller = core.member->controller();
    if (controller == cluster::kNobody || core.member->is_unreachable(controller)) return false;
    if (segment != &partition.last()) return true;
    const std::optional<Offset> end = core.member->replica_end(partition.id);
    return end && from <= *end && !core.member->is_unreachable(segment->leader.node);
}

cluster::NodeId select_replica(const Core& core, const cluster::Topic& partition, Offset from,
                               std::string_view rack) {
    const cluster::NodeId leader = core.leader_of(partition);
    const cluster::Segment* const segment = segment_storing(core, partition, from);
    if (segment == nullptr) return leader;
    // The Java client reads only from brokers that Metadata lists as replicas.
    const auto merit = [&](cluster::NodeId id) {
        return std::tuple(rack_of(core.state().data(), id) == rack, id == leader, id == core.self(),
                          partition.last().has_replica(id));
    };
    std::optional<cluster::NodeId> best;
    for (const cluster::ReplicaId& replica : segment->replicas) {
        if (best && merit(replica.node) <= merit(*best)) continue;
        if (replica.node == leader || is_good_source(core, *segment, replica)) best = replica.node;
    }
    return best.value_or(leader);
}

}  // namespace walrus::broker
