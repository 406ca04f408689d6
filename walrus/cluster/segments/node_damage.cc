// What a node does with a copy that it can no longer read whole.
#include <algorithm>

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/segment_node.h"

namespace walrus::cluster {

namespace {

// The number of corrupt replicas that one step examines.
constexpr std::size_t kDamagedPerStep = 1'000;

}  // namespace

void SegmentNode::found_damaged(const SegmentKey& key) {
    Replica* found = find_replica(key);
    if (found == nullptr) return;
    found->found_damaged();
    damaged_.insert(key);
    if (const Segment* const segment = state_.segment(key)) audit_.check(key, *segment, out_);
}

std::size_t SegmentNode::damaged_copies() const {
    return damaged_.size();
}

// Others have what is damaged here.  An open segment has to be sealed first; then the copy goes,
// and the controller has another one made.
void SegmentNode::heal_damaged() {
    auto at = damaged_.lower_bound(next_damaged_);
    for (std::size_t i = 0; i < kDamagedPerStep && at != damaged_.end(); ++i, ++at) {
        const Segment* segment = state_.segment(*at);
        const bool is_open = segment != nullptr && segment->state == SegmentState::kOpen;
        if (is_open && is_member(*segment)) report_damage(*at, *segment);
    }
    next_damaged_ = at == damaged_.end() ? SegmentKey() : *at;
    if (proof_) {
        proof_->tick(out_);
        end_proof();
    } else {
        begin_proof();
    }
}

// To its leader, who then rolls over: as from a copy that is not what it should be.
void SegmentNode::report_damage(const SegmentKey& key, const Segment& segment) {
    send(segment.leader.node, AppendReply{.key = key,
                                          .epoch = segment.epoch,
                                          .disk = self_.disk,
                                          .status = AppendStatus::kCorrupt});
}

// One at a time, of the next copy that needs one and that the others can spare: while they are too
// few, nothing is read, and another one is made where there is a node for it.
void SegmentNode::begin_proof() {
    bool asked = false;
    auto at = damaged_.lower_bound(next_to_prove_);
    for (std::size_t i = 0; i < kDamagedPerStep && at != damaged_.end() && !proof_; ++i, ++at) {
        const SegmentKey& key = *at;
        const Segment* segment = state_.segment(key);
        const bool is_ill =
            segment != nullptr && segment->state == SegmentState::kSealed && is_member(*segment);
        if (is_ill && !can_spare(*segment) && !must_rebuild_in_place(key.topic, *segment)) {
            if (!asked) ask_for_another(key, *segment);
            asked = true;
            continue;
        }
        const ReplicaId* source = is_ill ? another_holder(*segment) : nullptr;
        if (source == nullptr) continue;
        proof_.emplace(CopyProof::Job{.self = self_.node,
                                      .key = key,
                                      .epoch = segment->epoch,
                                      .source = *source,
                                      .end = {segment->length, segment->bytes, segment->chain}});
        proof_->read(out_);
    }
    next_to_prove_ = at == damaged_.end() ? SegmentKey() : *at;
}

// Not the same one each time, in case one cannot.
const ReplicaId* SegmentNode::another_holder(const Segment& segment) {
    const std::size_t holders = segment.replicas.size();
    for (std::size_t i = 0; i < holders; ++i) {
        const ReplicaId& holder = segment.replicas[++proofs_ % holders];
        if (holder != self_ && is_live_copy(state_.data(), holder)) return &holder;
    }
    return nullptr;
}

// If it has come to one; then the next copy's begins.
void SegmentNode::end_proof() {
    const SegmentKey key = proof_->job().key;
    const Segment* segment = state_.segment(key);
    const bool counts = segment != nullptr && is_member(*segment);
    if (counts && !proof_->done() && !proof_->failed()) return;
    if (counts && proof_->done()) give_up_copy(key, *segment);
    proof_.reset();
    // After the last corrupt replica, the next pass waits for heal_damaged().
    if (next_to_prove_ > key) begin_proof();
}

void SegmentNode::give_up_copy(const SegmentKey& key, const Segment& segment) {
    if (must_rebuild_in_place(key.topic, segment)) {
        remove_copy(key);
        return copies_.request(key, out_);
    }
    out_.proposals.emplace_back(ChangeReplicas{
        .key = key, .expect_version = segment.version, .remove = {*segment.replica(self_.node)}});
}

bool SegmentNode::can_spare(const Segment& segment) const {
    const auto others = std::ranges::count_if(segment.replicas, [&](const ReplicaId& copy) {
        return copy != self_ && is_live_copy(state_.data(), copy);
    });
    return static_cast<std::size_t>(others) >= segment.ack_quorum;
}

bool SegmentNode::must_rebuild_in_place(TopicId id, const Segment& segment) const {
    if (segment.state != SegmentState::kSealed || can_spare(segment)) return false;
    const Topic* const topic = state_.topic(id);
    // The controller would immediately remove a new replica that is outside a manual assignment.
    const auto may_get_replica = [&](const Node& node) {
        return topic == nullptr || topic->config.assigned.empty() ||
               std::ranges::count(topic->config.assigned, node.id) > 0;
    };
    return segment.replicas.size() > 1 &&
           std::ranges::all_of(state_.data().nodes, [&](const auto& entry) {
               const Node& node = entry.second;
               if (node.state == NodeState::kRemoved) return true;
               return segment.has_replica(node.id) ? node.serves() : !may_get_replica(node);
           });
}

// Of the same node until it has it: nothing is counted as placed.
void SegmentNode::ask_for_another(const SegmentKey& key, const Segment& segment) {
    const auto target = place_copy(state_.data(), segment, loads_.at(ticks_, state_.data()),
                                   {self_.node}, nullptr, disks());
    if (target) send(target->node, CopyRequest{key});
}

}  // namespace walrus::cluster
