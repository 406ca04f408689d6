// What a node does when the metadata has changed.
#include <algorithm>
#include <utility>

#include "walrus/base/bytes.h"
#include "walrus/cluster/metadata/mutants.h"
#include "walrus/cluster/segments/segment_node.h"

namespace walrus::cluster {
namespace {

// Who knows the producers' state where segment `number` begins.  Empty segments know nothing; the
// last one with records knows everything before it.
const Segment* producers_source(const Topic& topic, SegmentNumber number) {
    const Segment* source = nullptr;
    for (const auto& [earlier, segment] : topic.segments) {
        if (earlier < number && segment.length > 0) source = &segment;
    }
    return source;
}

}  // namespace

void SegmentNode::update_topic(TopicId id) {
    controller_.update(id, out_);
    const Topic* topic = state_.topic(id);
    if (topic != nullptr) {
        for (const auto& [number, segment] : topic->segments) update_copy(id, segment);
    }
    drop_copies(id);
    if (topic == nullptr) {
        const auto reign = reigns_.find(id);
        if (reign == reigns_.end()) return;
        if (reign->second.leader) reign->second.leader->abandon(out_);
        reigns_.erase(reign);
        return;
    }
    finish_copies(id);
    update_reign(*topic);
}

void SegmentNode::update_copy(TopicId topic, const Segment& segment) {
    const SegmentKey key{topic, segment.number};
    // Old metadata may name this node for a copy that it has given up since, with its promises: a
    // new one would take what the old leader still sends, and acknowledge what is lost.
    const bool believes_it = is_up_to_date() || mutant_on(Mutant::kWipedDiskCounts);
    const bool is_new = is_member(segment) && believes_it;
    if (find_replica(key) == nullptr && (is_new || restored_.contains(key))) {
        create_copy(topic, segment);
    }
    if (Replica* replica = find_replica(key)) replica->update(segment, out_);
}

void SegmentNode::create_copy(TopicId topic, const Segment& segment) {
    const SegmentKey key{topic, segment.number};
    RestoredReplica restored{.promised = segment.epoch};
    if (auto found = restored_.extract(key); !found.empty()) {
        restored = std::move(found.mapped());
    } else if (segment.state == SegmentState::kSealing && is_member(segment)) {
        // Nothing was ever stored here under this disk, so nothing was promised either.
        restored.promised = Epoch{};
    }
    // The stream of writes goes on behind a removal that is under way.
    if (const auto gone = removing_.find(key); gone != removing_.end()) {
        restored.last_ticket = gone->second;
    }
    const auto [at, fresh] = replicas_.try_emplace(key, topic, segment, self_, std::move(restored));
    at->second.update(segment, out_);
}

// Copies go only when the metadata says so: the topic or segment was deleted, or others hold the
// sealed segment.  What it does not know (yet) is kept.
bool SegmentNode::is_unwanted(const SegmentKey& key) const {
    const Topic* topic = state_.topic(key.topic);
    if (topic == nullptr) return state_.was_deleted(key.topic);
    const Segment* segment = topic->segment(key.segment);
    if (segment == nullptr) return key.segment < topic->first().number;
    return segment->state == SegmentState::kSealed && !is_member(*segment) &&
           !copies_.contains(key);
}

void SegmentNode::remove_copy(const SegmentKey& key) {
    const Replica* copy = replica(key);
    const std::uint64_t ticket = copy != nullptr ? copy->last_ticket() + 1 : 1;
    out_.writes.push_back({.key = key, .ticket = ticket, .operation = RemoveCopy{}});
    removing_[key] = ticket;
    replicas_.erase(key);
    restored_.erase(key);
}

// A restarted node applies old metadata again, which may not name copies that were made since.  Its
// own registration stands behind all that was agreed on before this run.
bool SegmentNode::is_up_to_date() const {
    const Node* self = state_.node(options_.id);
    return self != nullptr && self->boot == options_.boot;
}

void SegmentNode::drop_copies(TopicId id) {
    if (!is_up_to_date() && !mutant_on(Mutant::kDropByOldMetadata)) return;
    std::vector<SegmentKey> unwanted;
    for (auto at = replicas_.lower_bound({id, 0}); at != replicas_.end(); ++at) {
        if (at->first.topic != id) break;
        if (is_unwanted(at->first)) unwanted.push_back(at->first);
    }
    for (auto at = restored_.lower_bound({id, 0}); at != restored_.end(); ++at) {
        if (at->first.topic != id) break;
        if (is_unwanted(at->first)) unwanted.push_back(at->first);
    }
    for (const SegmentKey& key : unwanted) remove_copy(key);
}

void SegmentNode::update_reign(const Topic& topic) {
    const SegmentKey key{topic.id, topic.last().number};
    const bool leads =
        may_lead(topic.last(), {options_.id, options_.boot}) && is_member(topic.last());
    const auto found = reigns_.find(topic.id);
    const bool other = found != reigns_.end() && (found->second.key != key || !leads);
    std::optional<std::uint32_t> settle_ticks;
    if (other) {
        // After a graceful rollover without a leader change, no batch is with another leader.
        const Reign& previous = found->second;
        if (previous.key.segment + 1 == key.segment && previous.leader &&
            previous.leader->drained())
            settle_ticks = previous.leader->settle_ticks_left();
        if (found->second.leader) found->second.leader->abandon(out_);
        reigns_.erase(found);
    }
    if (!leads || reigns_.contains(topic.id)) return;
    Reign& reign = reigns_[topic.id];
    reign.key = key;
    reign.seen_at = ticks_;
    reign.settle_ticks = settle_ticks;
    wake(reign);
    load_producers(reign, topic);
}

void SegmentNode::load_producers(Reign& reign, const Topic& topic) {
    const Segment* source = producers_source(topic, reign.key.segment);
    if (source == nullptr || source->replicas.empty()) return begin_reign(reign, {});
    const SegmentKey key{topic.id, source->number};
    const Replica* own = replica(key);
    if (own != nullptr && own->complete()) return begin_reign(reign, own->producers());
    const ReplicaId& holder = source->replicas[reign.asked++ % source->replicas.size()];
    send(holder.node, ProducersRequest{key, source->length});
}

void SegmentNode::handle(NodeId, const ProducersReply& body) {
    const auto found = reigns_.find(body.key.topic);
    const Topic* topic = state_.topic(body.key.topic);
    if (found == reigns_.end() || topic == nullptr || found->second.leader || !body.known) return;
    // An answer to an earlier reign of this node may come late: it does not know what was appended
    // since, and batches would be taken twice.
    const Segment* source = producers_source(*topic, found->second.key.segment);
    if (source == nullptr || source->number != body.key.segment) return;
    auto table = ProducerTable::decode(as_bytes(body.table.text()));
    // Another holder is asked at the next tick.
    if (table) begin_reign(found->second, *std::move(table));
}

void SegmentNode::begin_reign(Reign& reign, ProducerTable producers) {
    const Segment* segment = state_.segment(reign.key);
    if (segment == nullptr || !may_lead(*segment, {options_.id, options_.boot})) return;
    LeaderOptions options = options_.leader;
    options.settle_ticks = reign.settle_ticks.value_or(options.settle_ticks);
    // What an unclean seal gave up is with nobody who could send it again.
    const Segment* before = state_.segment({reign.key.topic, reign.key.segment - 1});
    if (before != nullptr && before->lost_records > 0) options.settle_ticks = 0;
    reign.leader.emplace(options, reign.key.topic, *segment, std::move(producers));
}

}  // namespace walrus::cluster
