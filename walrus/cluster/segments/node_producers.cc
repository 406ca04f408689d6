// How a new leader gets the producer table of the segments before its own.
#include <algorithm>
#include <ranges>
#include <utility>

#include "walrus/base/bytes.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/segment_node.h"

namespace walrus::cluster {

// Empty segments know nothing; the last one with records knows everything before it.
const Segment* SegmentNode::producers_source(const Topic& topic, SegmentNumber number) {
    for (const auto& [earlier, segment] : std::views::reverse(topic.segments)) {
        if (earlier < number && segment.length > 0) return &segment;
    }
    return nullptr;
}

void SegmentNode::load_producers(Reign& reign, const Topic& topic) {
    const Segment* source = producers_source(topic, reign.key.segment);
    if (source == nullptr && !topic.producer_state.empty())
        return begin_reign(
            reign, ProducerTable::decode(as_bytes(topic.producer_state)).value_or(ProducerTable()));
    if (source == nullptr || source->replicas.empty()) return begin_reign(reign, {});
    const SegmentKey key{topic.id, source->number};
    const Replica* own = find_replica(key);
    if (own != nullptr && own->complete() && own->knows_producers())
        return begin_reign(reign, own->producers());
    // An unclean seal has accepted the loss of the disks or the brokers that had the table too.
    const auto is_live = [&](const ReplicaId& each) { return is_live_copy(state_.data(), each); };
    const bool is_gone =
        ((source->replicas.size() == 1 && is_member(*source) && is_lost(key)) ||
         std::ranges::none_of(source->replicas, is_live)) &&
        std::any_of(topic.segments.upper_bound(source->number), topic.segments.end(),
                    [](const auto& later) { return later.second.lost_records > 0; });
    if (is_gone) {
        // The earlier segments may return, and readers must then search them for aborts.
        ProducerTable table;
        table.forget_aborts_before(topic.segment(reign.key.segment)->base);
        return begin_reign(reign, std::move(table));
    }
    // The requests back off, so none is spent on a broker that is down while another one is up.
    const ReplicaId* holder = nullptr;
    for (std::size_t left = source->replicas.size() + 1; left > 0; --left) {
        holder = &source->replicas[reign.asked++ % source->replicas.size()];
        if (is_live(*holder)) break;
    }
    send(holder->node, ProducersRequest{key, source->length});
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

void SegmentNode::handle(NodeId from, const ProducersRequest& body) {
    Replica* replica = find_replica(body.key);
    if (replica == nullptr) return send(from, ProducersReply{.key = body.key});
    replica->on(from, body, out_);
    // The leader asks again, and gets the table once it is rebuilt.
    const Segment* segment = state_.segment(body.key);
    if (replica->knows_producers() || !replica->complete() || segment == nullptr) return;
    if (!producer_scan_) producer_scan_.emplace(options_.id, body.key.topic, *segment).read(out_);
}

void SegmentNode::continue_producer_scan(NodeId from, const ReadReply& reply) {
    if (!producer_scan_) return;
    ProducerScan& scan = *producer_scan_;
    scan.on(from, reply, out_);
    if (!scan.done() && !scan.failed()) return;
    Replica* replica = scan.failed() ? nullptr : find_replica(scan.key());
    if (replica != nullptr && replica->complete()) replica->set_producers(scan.producers());
    producer_scan_.reset();
}

}  // namespace walrus::cluster
