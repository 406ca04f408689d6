// Reads of this node's own copies.
#include <algorithm>
#include <utility>

#include "walrus/cluster/member/segment_host.h"
#include "walrus/cluster/metadata/segment_list.h"

namespace walrus::member {
namespace {

Error not_here(Offset offset) {
    return {Errc::kOutOfRange,
            "this broker has no readable records at offset " + std::to_string(offset.value)};
}

// `end` is a boundary, so batches are below it or not.
std::vector<ReadBatch> placed(replica_store::Found found, Offset base, Offset end,
                              cluster::SegmentNumber segment) {
    std::vector<ReadBatch> batches;
    Offset at = base + found.first;
    for (cluster::Batch& batch : found.batches) {
        if (at + batch.records > end) break;
        batches.push_back({at, batch.records, segment, std::move(batch.data)});
        at = at + batch.records;
    }
    return batches;
}

}  // namespace

std::uint64_t SegmentHost::readable_length(const cluster::SegmentKey& key) const {
    const cluster::Replica* copy = node_->replica(key);
    if (copy == nullptr) return node_->readable_length(key);
    const cluster::SegmentLeader* leader = node_->leader(key.topic);
    if (leader == nullptr || leader->key() != key) return copy->readable_length();
    // Others may be ahead of this node's own disk.
    const std::uint64_t committed = std::min(leader->high_watermark(), copy->durable_length());
    return std::max(copy->readable_length(), committed);
}

const cluster::Replica* SegmentHost::last_replica(cluster::TopicId id) const {
    const cluster::Topic* const topic = state_.topic(id);
    const cluster::Replica* const replica =
        topic == nullptr ? nullptr : node_->replica({id, topic->last().number});
    const bool is_sound =
        replica != nullptr && !replica->failed() && !replica->damaged() && !replica->corrupt();
    return is_sound ? replica : nullptr;
}

Offset SegmentHost::readable_end(cluster::TopicId id) const {
    const cluster::Topic* topic = state_.topic(id);
    if (topic == nullptr) return {};
    for (auto at = topic->segments.rbegin(); at != topic->segments.rend(); ++at) {
        // A copy without records still says that there is nothing before its base but what others
        // hold.
        const cluster::SegmentKey key{id, at->first};
        if (node_->stored_end(key)) return at->second.base + readable_length(key);
    }
    return topic->log_start_offset();
}

void SegmentHost::read(cluster::TopicId id, Offset from, std::uint64_t max_bytes,
                       ReadCallback done) {
    const cluster::Topic* topic = state_.topic(id);
    if (topic == nullptr) {
        return done(Error{Errc::kNotFound, "there is no partition with id " + std::to_string(id)});
    }
    const cluster::Segment* segment = cluster::segment_containing(*topic, from);
    if (segment == nullptr) return done(not_here(from));
    const cluster::SegmentKey key{id, segment->number};
    const Offset base = segment->base;
    const Offset end = base + readable_length(key);
    if (from >= end) return done(not_here(from));
    replica_store::ReplicaStore* const store = &store_of(key);
    auto plan = store->plan(key, from.value - base.value, max_bytes);
    if (!plan) return done(not_here(from));
    plan->containing = true;
    want_read_cache(id);
    auto answer = [this, store, key, base, end,
                   done = std::move(done)](Result<replica_store::Found> found) {
        if (!found) {
            note_damage(*store, key, found.error());
            return done(std::move(found).error());
        }
        store->note_end(key, found->next);
        done(placed(*std::move(found), base, end, key.segment));
    };
    auto recent = store->read_recent(*plan);
    if (recent || recent.error().code != Errc::kBusy) return answer(std::move(recent));
    ++cold_reads_;
    jobs_.run([store, plan = *std::move(plan)] { return store->read(plan); }, std::move(answer));
}

std::vector<TimedStretch> SegmentHost::times(cluster::TopicId id) const {
    std::vector<TimedStretch> times;
    const cluster::Topic* topic = state_.topic(id);
    if (topic == nullptr) return times;
    for (const auto& [number, segment] : topic->segments) {
        const cluster::SegmentKey key{id, number};
        const std::optional<replica_store::CopyIndex> index = store_of(key).index(key);
        const std::uint64_t readable = readable_length(key);
        if (!index || readable == 0) continue;
        replica_store::Place next{.length = readable, .bytes = node_->stored_end(key)->bytes};
        const std::size_t first = times.size();
        for (auto at = index->places().rbegin(); at != index->places().rend(); ++at) {
            if (at->length < next.length && at->latest_ms != replica_store::kAnyTime) {
                times.push_back({.from = segment.base + at->length,
                                 .to = segment.base + next.length,
                                 .size_bytes = next.bytes - at->bytes,
                                 .latest_ms = at->latest_ms});
            }
            if (at->length < next.length) next = *at;
        }
        std::reverse(times.begin() + static_cast<std::ptrdiff_t>(first), times.end());
    }
    return times;
}

}  // namespace walrus::member
