// What holds of every state that commands can lead to.
#include <algorithm>
#include <string>
#include <unordered_map>

#include "walrus/cluster/metadata/apply/apply.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/metadata/topics/replacement_log.h"
#include "walrus/cluster/metadata/topics/topic_lookup.h"

namespace walrus::cluster {
namespace {

using Fault = std::optional<std::string>;

bool distinct(const std::vector<ReplicaId>& replicas) {
    return std::ranges::all_of(replicas, [&](const ReplicaId& replica) {
        return std::ranges::count(replicas, replica.node, &ReplicaId::node) == 1;
    });
}

Fault check_nodes(const ClusterData& data) {
    for (const auto& [id, node] : data.nodes) {
        const bool sound = id == node.id && id != kNobody && node.boot != 0 && node.disk != 0;
        if (!sound || node.version > data.applied_index) {
            return "node " + std::to_string(id) + " is impossible";
        }
    }
    return {};
}

Fault check_segment(const Segment& segment, Index applied) {
    if (segment.epoch.value == 0 || segment.epoch.value > applied || segment.version > applied) {
        return "epoch from the future";
    }
    if (segment.replicas.size() > kMaxReplicas || !distinct(segment.replicas)) return "replicas";
    const bool bounded = segment.base.value < kMaxPosition && segment.bytes < kMaxPosition &&
                         segment.max_records <= (std::uint64_t{1} << 40) &&
                         segment.length <= segment.max_records &&
                         segment.lost_records <= segment.max_records - segment.length;
    if (!bounded) return "impossible length";
    if (segment.state == SegmentState::kSealed) {
        const bool nobody = segment.replicas.empty() && segment.length > 0;
        return nobody ? Fault("sealed records without a holder") : Fault();
    }
    const bool quorum = segment.ack_quorum >= 1 && segment.ack_quorum <= segment.replicas.size();
    if (!quorum) return "ack quorum out of range";
    if (!segment.has_replica(segment.leader.node)) return "leader is no replica";
    const bool blank = segment.length == 0 && segment.bytes == 0 && segment.lost_records == 0 &&
                       segment.chain.value == 0;
    return blank ? Fault() : Fault("an unsealed segment has a length");
}

Fault check_segments(const Topic& topic, Index applied) {
    const Segment* before = nullptr;
    for (const auto& [number, segment] : topic.segments) {
        if (number == 0 || number != segment.number) return "segment number";
        if (Fault fault = check_segment(segment, applied)) return fault;
        if (before != nullptr) {
            if (before->state != SegmentState::kSealed) return "unsealed segment before the last";
            if (segment.base != before->end()) return "segments do not meet";
            if (segment.epoch <= before->epoch) return "epochs do not rise";
            if (segment.leader_epoch < before->leader_epoch) return "leader epochs fall";
        }
        before = &segment;
    }
    return {};
}

Fault check_remote_log(const Topic& topic, const RemoteLog* log) {
    if (log == nullptr) return topic.has_remote_history ? Fault("no remote log") : Fault();
    if (log->extents.empty()) return "empty remote log";
    const Extent* before = nullptr;
    for (const auto& [base, extent] : log->extents) {
        if (base != extent.base.value || extent.base >= extent.end ||
            extent.end.value >= kMaxPosition || extent.batch_bytes == 0)
            return "impossible extent";
        if (before != nullptr && before->end != extent.base) return "extents do not meet";
        if (before != nullptr && extent.is_stable && !before->is_stable)
            return "a stable extent follows an unstable one";
        before = &extent;
    }
    if (!topic.has_remote_history) return {};
    const bool covers = log->extents.begin()->second.base <= topic.retained_start() &&
                        log->stable_end() >= topic.first().base;
    return covers ? Fault() : Fault("the remote log lacks a part of the remote history");
}

Fault check_objects(const ClusterData& data) {
    std::unordered_map<ObjectId, std::uint64_t> live_bytes;
    for (const auto& [id, log] : data.remote_logs) {
        const auto partition = data.topics.find(partition_of_log(id));
        if (partition == data.topics.end()) return "a remote log has no partition";
        if (is_replacement_key(id)) {
            if (data.remote_log(partition->first) == nullptr)
                return "a replacement has no remote log";
            if (Fault fault = check_remote_log(partition->second, &log)) return fault;
        }
        for (const auto& [base, extent] : log.extents)
            live_bytes[extent.object] += extent.size_bytes();
    }
    for (const auto& [id, object] : data.objects) {
        const auto counted = live_bytes.extract(id);
        if (object.live_bytes != (counted ? counted.mapped() : 0) ||
            (object.released != 0 && object.live_bytes != 0))
            return "object " + std::to_string(id) + " is impossible";
    }
    return live_bytes.empty() ? Fault() : Fault("an extent has no object");
}

Fault check_topic(const Topic& topic, const ClusterData& data) {
    if (topic.id == 0 || topic.id >= data.next_topic) return "topic id was not given out";
    if (topic.name.empty() || topic.name.size() > kMaxNameBytes) return "name";
    if (fault_of(topic.config) != nullptr) return "configuration";
    if (topic.segments.empty()) return "no segment";
    if (topic.version > data.applied_index) return "version from the future";
    if (Fault fault = check_segments(topic, data.applied_index)) return fault;
    if (std::max(topic.trimmed, topic.deferred_trim) > offset_limit(topic))
        return "log start past the end";
    if (topic.compacted != Compacted() && !can_begin(topic, topic.compacted))
        return "what is compacted does not meet the segments";
    if (Fault fault = check_remote_log(topic, data.remote_log(topic.id))) return fault;
    for (const auto& [consumer, cursor] : topic.cursors) {
        const bool sound = cursor.generation >= 1 && cursor.generation <= data.applied_index;
        const bool bounded = consumer.size() <= kMaxNameBytes &&
                             cursor.note.metadata.size() <= kMaxCommitMetadataBytes;
        if (!sound || !bounded) return "cursor";
    }
    return {};
}

Fault check_record(const std::string& name, const TopicRecord& record, const ClusterData& data) {
    std::vector<TopicId> named = partitions_named(data, name);
    named.resize(std::max(named.size(), record.partitions.size()));
    if (named != record.partitions || named.empty() || record.id == 0 || named.front() != record.id)
        return "the list of partitions is wrong";
    const std::size_t restores = data.topic_restores.count(record.id);
    const bool is_prepared =
        record.is_growing() ? record.partition_count <= record.prepared_count &&
                                  record.prepared_count < record.growth.partition_count + restores
                            : record.partition_count == record.prepared_count;
    if (!is_prepared || record.prepared_count > count_before_gap(named) ||
        !is_valid_growth(record.growth) ||
        (!record.is_deleting && record.outdated_count >= record.prepared_count))
        return "the remaining work is impossible";
    for (std::uint32_t index = 0; index < record.prepared_count; ++index)
        if (!record.is_outdated(index) &&
            topic_part(data.topics.at(named[index]).config) != record.config)
            return "a partition has another config than the topic";
    return {};
}

}  // namespace

std::optional<std::string> fault_of(const ClusterData& data) {
    if (data.next_topic == 0 || data.next_producer == 0) return "ids must begin at 1";
    if (Fault fault = check_nodes(data)) return fault;
    if (data.topic_ids.size() != data.topics.size()) return "two topics have one name";
    for (const auto& [id, topic] : data.topics) {
        const auto named = data.topic_ids.find(topic.name);
        if (id != topic.id || named == data.topic_ids.end() || named->second != id) {
            return "topic " + std::to_string(id) + ": wrong id or name";
        }
        if (Fault fault = check_topic(topic, data)) {
            return "topic " + std::to_string(id) + ": " + *fault;
        }
    }
    for (const auto& [name, record] : data.topic_records)
        if (Fault fault = check_record(name, record, data)) return "topic " + name + ": " + *fault;
    for (const auto& [id, restore] : data.topic_restores) {
        const TopicRecord* const record =
            data.topics.contains(id) ? find_record(data, data.topics.at(id).name) : nullptr;
        if (record == nullptr || record->partition_count != 0 || !record->is_growing())
            return "a restore has no hidden topic";
    }
    for (const auto& [name, producer] : data.producers) {
        const bool given = producer.id >= 1 && producer.id < data.next_producer;
        if (!given || producer.last_used > data.applied_index) return "producer " + name;
    }
    for (const auto& [name, note] : data.notes) {
        const bool sound = !name.empty() && name.size() <= kMaxNoteNameBytes &&
                           !note.text.empty() && note.text.size() <= kMaxNoteBytes &&
                           note.version >= 1 && note.version <= data.applied_index;
        if (!sound) return "note " + name;
    }
    if (Fault fault = check_objects(data)) return fault;
    const auto& remembered = data.dedup.entries();
    if (!remembered.empty() && remembered.rbegin()->first > data.applied_index) {
        return "a result from the future";
    }
    return {};
}

}  // namespace walrus::cluster
