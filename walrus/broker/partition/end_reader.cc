#include "walrus/broker/partition/end_reader.h"

#include <algorithm>
#include <map>
#include <utility>

#include "walrus/broker/mutants.h"
#include "walrus/broker/shards/shard_client.h"

namespace walrus::broker {
namespace {

// Returns what the metadata alone says, which omits an unsealed segment.
LeaderEnd sealed_end(const cluster::Topic& partition, const ClusterPartitionView& view) {
    const cluster::Segment& last = partition.last();
    return {last.state == cluster::SegmentState::kSealed ? last.end() : last.base,
            view.sealed_bytes()};
}

// Returns the ends of the open segments that the shard leads, with the sizes of those segments.
std::map<cluster::TopicId, LeaderEnd> open_ends(ShardBroker& shard,
                                                const std::vector<cluster::SegmentKey>& segments) {
    std::map<cluster::TopicId, LeaderEnd> ends;
    const Core& core = shard.core();
    for (const cluster::SegmentKey& key : segments) {
        const cluster::Topic* const partition = core.topic(key.topic);
        if (core.is_closed) break;
        // The shard's metadata can be older or newer than that of the main loop.
        const cluster::Segment* const segment =
            partition == nullptr ? nullptr : partition->segment(key.segment);
        if (segment == nullptr) {
            if (partition == nullptr || partition->last().number < key.segment)
                ends[key.topic] = {};
        } else if (segment->state == cluster::SegmentState::kSealed) {
            ends[key.topic] = {segment->end(), segment->bytes};
        } else if (core.leads(*partition)) {
            const Offset readable = core.member->readable_end(key.topic);
            ends[key.topic] = {
                std::max(readable, core.member->committed_end(key.topic).value_or(readable)),
                core.member->open_bytes(*partition)};
        }
    }
    return ends;
}

// Collects the responses of the shards.
struct EndsResponse {
    std::function<void(PartitionEndsAnswer)> done;
    PartitionEndsAnswer answer = {};
    std::map<cluster::TopicId, LeaderEnd> sealed = {};  // For the partitions that shards look up.
    std::size_t parts_left = 1;

    void add(const std::map<cluster::TopicId, LeaderEnd>& open) {
        for (const auto& [id, end] : open) {
            const LeaderEnd& before = sealed.at(id);
            answer.ends[id] = {std::max(before.high_watermark, end.high_watermark),
                               before.size_bytes + end.size_bytes};
        }
        if (--parts_left == 0) done(std::move(answer));
    }
};

}  // namespace

std::uint64_t lag(Offset committed, const PartitionEnd& end) {
    constexpr std::int64_t kBeginning = -2;
    if (client_offset(committed) == kBeginning) committed = end.log_start;
    return end.high_watermark > committed ? end.high_watermark - committed : 0;
}

// One call of read().
struct EndReader::Query {
    struct Entry {
        PartitionEnd end;  // It has only the sealed segments until `is_known` is set.
        bool is_known = false;
    };

    std::function<void(Ends)> done;
    std::vector<cluster::TopicId> asked = {};  // It has 0 for a partition that does not exist.
    std::map<cluster::TopicId, Entry> entries = {};
    std::multiset<cluster::NodeId> awaited = {};
    net::TimerId timeout = 0;

    // A leader whose metadata is older than this broker's reports less than is already known.
    void add(cluster::TopicId id, Offset high_watermark, std::optional<std::uint64_t> size_bytes) {
        const auto found = entries.find(id);
        if (found == entries.end()) return;
        Entry& entry = found->second;
        entry.is_known = true;
        if (high_watermark > entry.end.high_watermark)
            entry.end = {entry.end.log_start, high_watermark, size_bytes};
    }
    void finish() {
        if (!done) return;
        Ends ends(asked.size());
        for (std::size_t i = 0; i < asked.size(); ++i)
            if (const auto at = entries.find(asked[i]); at != entries.end() && at->second.is_known)
                ends[i] = at->second.end;
        std::exchange(done, nullptr)(std::move(ends));
    }
};

void EndReader::open(MainCore& core, FindPartition find,
                     std::function<void(std::shared_ptr<EndReader>)> done) {
    if (core.is_closed || core.member->controller() == cluster::kNobody) return done(nullptr);
    const auto pending = std::make_shared<decltype(done)>(std::move(done));
    const auto finish = [&core, find = std::move(find), pending,
                         alive = std::weak_ptr(core.alive)](bool is_current) {
        if (!*pending || alive.expired()) return;
        const bool can_read = is_current && !core.is_closed;
        std::exchange(*pending,
                      nullptr)(can_read ? std::make_shared<EndReader>(core, find) : nullptr);
    };
    const net::TimerId timeout =
        core.loop.after_ms(core.options.call_timeout_ms, [finish] { finish(false); });
    core.member->read_barrier([&loop = core.loop, timeout, finish](const Status& status) {
        loop.cancel(timeout);
        finish(status.has_value());
    });
}

void EndReader::read(const std::vector<TopicPartition>& partitions,
                     std::function<void(Ends)> done) {
    const auto query = std::make_shared<Query>(Query{std::move(done)});
    std::map<std::pair<cluster::NodeId, cluster::BootId>, std::vector<cluster::SegmentKey>> calls;
    for (const TopicPartition& place : partitions) {
        const cluster::Topic* const partition = core_.find(place.topic, place.partition);
        query->asked.push_back(partition == nullptr ? 0 : partition->id);
        const ClusterPartitionView* const view = find_(query->asked.back());
        if (partition == nullptr || view == nullptr || query->entries.contains(partition->id))
            continue;
        const cluster::Segment& last = partition->last();
        const LeaderEnd sealed = sealed_end(*partition, *view);
        query->entries[partition->id] = {
            {partition->log_start_offset(), sealed.high_watermark, sealed.size_bytes},
            last.state == cluster::SegmentState::kSealed};
        const cluster::NodeId leader = core_.leader_of(*partition);
        if (mutant_on(Mutant::kEndFromLocalReplica))
            query->add(partition->id, view->readable_offsets().high_watermark, sealed.size_bytes);
        else if (leader != cluster::kNobody && !silent_.contains(leader) &&
                 (leader == core_.self() || !core_.member->is_unreachable(leader)))
            calls[{leader, last.leader.boot}].push_back({partition->id, last.number});
    }
    if (calls.empty()) return query->finish();
    for (const auto& [leader, segments] : calls) query->awaited.insert(leader.first);
    // A call to a slow broker can take much longer than its timeout.
    query->timeout =
        core_.loop.after_ms(core_.options.call_timeout_ms,
                            [self = shared_from_this(), query, alive = std::weak_ptr(core_.alive)] {
                                self->silent_.insert(query->awaited.begin(), query->awaited.end());
                                if (!alive.expired()) query->finish();
                            });
    for (auto& [leader, segments] : calls)
        ask(query, {leader.first, leader.second}, std::move(segments));
}

void EndReader::ask(const std::shared_ptr<Query>& query, const cluster::LeaderId& leader,
                    std::vector<cluster::SegmentKey> segments) {
    const auto on_end = [self = shared_from_this(), query, node = leader.node,
                         alive = std::weak_ptr(core_.alive)](bool has_responded) {
        if (!has_responded) self->silent_.insert(node);
        query->awaited.erase(query->awaited.find(node));
        if (!query->awaited.empty() || alive.expired()) return;
        self->core_.loop.cancel(query->timeout);
        query->finish();
    };
    // An older release can report an end before its last acknowledged record.
    if (leader.node != core_.self() && !core_.state().has(cluster::Feature::kPartitionEnds))
        return on_end(false);
    const PartitionEndsCall call{leader.boot, std::move(segments)};
    core_.member->call(leader.node, encode_call(call), core_.options.call_timeout_ms,
                       [query, on_end](const Result<std::string>& bytes) {
                           const auto answer =
                               bytes ? decode_partition_ends_answer(*bytes) : bytes.error();
                           if (!answer) return on_end(false);
                           for (const auto& [id, end] : answer->ends)
                               query->add(id, end.high_watermark, end.size_bytes);
                           on_end(true);
                       });
}

// The leadership may be moving while the request is in flight.  A segment that this process has not
// heard of has no records yet, and the metadata has the end of one that it has sealed since.
void serve_partition_ends(MainCore& core, const FindPartition& find, const PartitionEndsCall& call,
                          std::function<void(PartitionEndsAnswer)> done) {
    if (core.is_closed || core.member->self().boot != call.boot) return done({});
    const auto response = std::make_shared<EndsResponse>(EndsResponse{std::move(done)});
    std::map<std::uint32_t, std::vector<cluster::SegmentKey>> by_shard;
    for (const cluster::SegmentKey& key : call.segments) {
        const cluster::Topic* const partition = core.topic(key.topic);
        const ClusterPartitionView* const view = find(key.topic);
        if (partition == nullptr || partition->last().number < key.segment) {
            if (!core.state().was_deleted(key.topic)) response->answer.ends[key.topic] = {};
        } else if (view != nullptr && core.leads(*partition)) {
            response->sealed[key.topic] = sealed_end(*partition, *view);
            by_shard[core.cluster_member->shard_of(key.topic)].push_back(
                {key.topic, partition->last().number});
        } else if (view != nullptr && (partition->last().number > key.segment ||
                                       partition->last().state == cluster::SegmentState::kSealed)) {
            response->answer.ends[key.topic] = sealed_end(*partition, *view);
        }
    }
    using OpenEnds = std::map<cluster::TopicId, LeaderEnd>;
    response->parts_left += by_shard.size();
    for (const auto& [shard, segments] : by_shard)
        core.shards[shard]->request<OpenEnds>(
            [response](const OpenEnds& ends) { response->add(ends); },
            [keys = segments](ShardBroker& broker, const auto& reply) {
                reply(open_ends(broker, keys));
            });
    response->add({});
}

}  // namespace walrus::broker
