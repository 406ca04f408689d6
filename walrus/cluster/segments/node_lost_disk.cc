// What a broker does with the replicas of a disk that is offline.
//
// A lost replica of an unsealed segment has forgotten its records and its promises, so it fails and
// never counts for a quorum again.  Once the segment is sealed, it is merely an empty replica.
#include <algorithm>
#include <vector>

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/segment_node.h"

namespace walrus::cluster {

void SegmentNode::replicas_lost() {
    std::erase_if(restored_, [this](const auto& entry) { return is_lost(entry.first); });
    std::vector<SegmentKey> lost;
    for (const auto& [key, replica] : replicas_)
        if (is_lost(key)) lost.push_back(key);
    for (const SegmentKey& key : lost) {
        replicas_.at(key).write_failed(out_);
        if (const Segment* const segment = state_.segment(key)) update_copy(key.topic, *segment);
    }
    sweep_next_ = 0;  // It finds the retired replicas.
    settle();
}

void SegmentNode::fail_lost_copy(Replica& replica, const Segment& segment) {
    // A broker that a seal has chosen as a further holder has made no promise that a fence counts.
    if (!is_member(segment)) return;
    replica.write_failed(out_);
    if (segment.state != SegmentState::kOpen) return;
    send(segment.leader.node, AppendReply{.key = replica.key(),
                                          .epoch = segment.epoch,
                                          .disk = self_.disk,
                                          .status = AppendStatus::kFailed});
}

// The disk may return.  So its replica stays in the metadata unless two others are left, one of
// which might be on a failed disk as well.
bool SegmentNode::can_drop_lost(const Segment& segment) const {
    if (state_.has(Feature::kIncompleteReplicas)) return false;
    const auto others = std::ranges::count_if(segment.replicas, [&](const ReplicaId& replica) {
        return replica != self_ && is_live_copy(state_.data(), replica);
    });
    return others >= 2 && can_spare(segment);
}

}  // namespace walrus::cluster
