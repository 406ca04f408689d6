// How a broker fetches the replicas of sealed segments that it lacks.
#include <algorithm>
#include <utility>

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/segment_node.h"

namespace walrus::cluster {

void SegmentNode::handle(NodeId, const CopyRequest& body) {
    const Segment* segment = state_.segment(body.key);
    if (segment == nullptr || segment->state != SegmentState::kSealed) return;
    if (copies_.contains(body.key)) return;
    const Replica* own = find_replica(body.key);
    if (own != nullptr && own->damaged()) return;  // It has to go first.
    // A source had something else.  The last copy stays, whatever it is.
    if (own != nullptr && own->corrupt()) {
        if (another_holder(*segment) == nullptr) return;
        remove_copy(body.key);
    }
    if (find_replica(body.key) == nullptr) create_copy(body.key.topic, *segment);
    // Another source each time, in case one cannot.
    const std::size_t holders = segment->replicas.size();
    for (std::size_t i = 0; i < holders; ++i) {
        const ReplicaId& source = segment->replicas[(ticks_ + i) % holders];
        const Node* node = state_.node(source.node);
        if (node == nullptr || !node->serves() || source == self_) continue;
        TailCopier copier({.self = self_.node,
                           .key = body.key,
                           .epoch = std::max(segment->epoch, find_replica(body.key)->promised()),
                           .source = source,
                           .target = self_,
                           .end = {segment->length, segment->bytes, segment->chain}});
        copier.start(out_);
        copies_.emplace(body.key, std::move(copier));
        return;
    }
}

void SegmentNode::ask_for_copy(const SegmentKey& key) {
    const Segment* segment = state_.segment(key);
    if (segment == nullptr || segment->state != SegmentState::kSealed) return;
    const auto target =
        loads_.count(place_copy(state_.data(), *segment, loads_.at(ticks_, state_.data())));
    if (target) send(target->node, CopyRequest{key});
    settle();
}

// A repair ends when the metadata names this node as a holder.
void SegmentNode::finish_copies(TopicId topic) {
    std::erase_if(copies_, [&](const auto& entry) {
        if (entry.first.topic != topic) return false;
        const Segment* segment = state_.segment(entry.first);
        const Replica* copy = replica(entry.first);
        return segment == nullptr || copy == nullptr || (is_member(*segment) && copy->complete());
    });
}

// The metadata counts this node's copy of a sealed segment, but it is damaged or missing: get it
// from another holder.
void SegmentNode::heal_copies() {
    std::vector<SegmentKey> ill;
    for (const auto& [key, copy] : replicas_) {
        const Segment* segment = state_.segment(key);
        const bool counted =
            segment != nullptr && segment->state == SegmentState::kSealed && is_member(*segment);
        if (counted && !copy.complete() && !copy.failed()) ill.push_back(key);
    }
    for (const SegmentKey& key : ill) {
        report_lost_end(key);
        handle(options_.id, CopyRequest{key});
    }
}

// To whoever is the controller: perhaps no other copy has it either.
void SegmentNode::report_lost_end(const SegmentKey& key) {
    const Replica& copy = replicas_.at(key);
    if (!copy.lossy() || copy.corrupt() || copy.damaged()) return;
    FenceReply reply = copy.fence_reply(state_.segment(key)->epoch);
    reply.status = FenceStatus::kLacksEnd;
    for (const auto& [id, node] : state_.data().nodes)
        if (node.serves()) send(id, reply);
}

// A source that is gone for good never answers, so waiting for it would keep others from being
// asked.  Once the copy is there, nothing more is needed from it.
bool SegmentNode::is_hopeless(const TailCopier& copier, const Segment& segment) const {
    if (copier.done()) return false;
    const ReplicaId& source = copier.job().source;
    const Node* node = state_.node(source.node);
    const ReplicaId* holder = segment.replica(source.node);
    return node == nullptr || !node->serves() || holder == nullptr || *holder != source;
}

void SegmentNode::tick_copies() {
    if (ticks_ % options_.heal_ticks == 0) {
        heal_copies();
        heal_damaged();
    }
    if (ticks_ % options_.propose_ticks != 0) return;
    for (auto at = copies_.begin(); at != copies_.end();) {
        const SegmentKey key = at->first;
        TailCopier& copier = at->second;
        const Segment* segment = state_.segment(key);
        if (segment == nullptr || copier.failed() || is_hopeless(copier, *segment)) {
            // The controller asks again, and then another source may be tried.
            at = copies_.erase(at);
            continue;
        }
        const Replica* copy = replica(key);
        const bool complete = copier.done() && copy != nullptr && copy->complete();
        if (complete && is_member(*segment)) {
            at = copies_.erase(at);
            continue;
        }
        if (complete) {
            out_.proposals.emplace_back(ChangeReplicas{
                .key = key,
                .expect_version = segment->version,
                .add = {self_},
                .holder = {options_.id, options_.boot},
            });
        } else {
            copier.start(out_);
        }
        ++at;
    }
}

}  // namespace walrus::cluster
