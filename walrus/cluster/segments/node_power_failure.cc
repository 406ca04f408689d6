// What a broker does about replicas that a power failure has removed without a trace.
//
// In the durability classes weaker than disk, nothing of a replica is synced before its first
// fence.  A replica that the store does not have may therefore have acknowledged records.  If it
// answered a fence as an ordinary empty replica, the segment would be sealed without them.
#include <utility>
#include <vector>

#include "walrus/cluster/segments/segment_node.h"

namespace walrus::cluster {

// No replica is created before the broker is up to date, and no later segment can be affected.
void SegmentNode::recreate_vanished_replicas() {
    if (!options_.lost_power || !is_up_to_date()) return;
    options_.lost_power = false;
    vanished_.emplace();
    for (const auto& [id, topic] : state_.data().topics) {
        if (!owns(id)) continue;
        for (const auto& [number, segment] : topic.segments) {
            if (segment.durability == Durability::kDisk || !is_member(segment)) continue;
            const SegmentKey key{id, number};
            if (stored_end(key) || restored_.contains(key) || is_lost(key)) continue;
            create_copy(id, segment);
            replicas_.at(key).mark_vanished(out_);
            vanished_->push_back(key);
        }
    }
}

std::optional<std::vector<SegmentKey>> SegmentNode::take_vanished_replicas() {
    if (!vanished_) return {};
    for (; stored_vanished_ < vanished_->size(); ++stored_vanished_) {
        const Replica* next = replica((*vanished_)[stored_vanished_]);
        if (next != nullptr && !next->failed() && next->has_writes_in_flight()) return {};
    }
    return std::exchange(vanished_, std::nullopt);
}

}  // namespace walrus::cluster
