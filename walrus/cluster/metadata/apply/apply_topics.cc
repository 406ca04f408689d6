// Topics, their retention, and what a new segment must fulfil.
#include <algorithm>
#include <utility>

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/apply/apply.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/cluster/metadata/segment_list.h"
#include "walrus/cluster/metadata/share_state.h"
#include "walrus/cluster/metadata/slowest_cursor.h"
#include "walrus/cluster/metadata/sparse_segment.h"
#include "walrus/cluster/metadata/start_offset.h"
#include "walrus/cluster/metadata/topics/deletion_protection.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/metadata/topics/partition_names.h"
#include "walrus/cluster/metadata/topics/pin.h"
#include "walrus/cluster/metadata/topics/topic_lookup.h"

namespace walrus::cluster {
namespace {

bool distinct_nodes(std::vector<ReplicaId> replicas) {
    std::ranges::sort(replicas);
    return std::ranges::adjacent_find(replicas, {}, &ReplicaId::node) == replicas.end();
}

std::uint32_t ack_quorum(const TopicConfig& config, std::size_t replicas) {
    return std::min(config.ack_quorum, static_cast<std::uint32_t>(replicas));
}

// A companion has the copies that its topic has.  Its new version stops a deletion that was
// proposed while nobody needed it.
void update_companion(ClusterData& data, Index index, const Topic& topic) {
    Topic* const companion = find_topic(data, topic.compacted.companion);
    if (companion == nullptr) return;
    companion->config.replication_factor = topic.config.replication_factor;
    companion->config.ack_quorum = topic.config.ack_quorum;
    companion->config.min_ack = topic.config.min_ack;
    companion->config.assigned = topic.config.assigned;
    set_reassignment(companion->config, reassignment_of(topic.config));
    companion->version = index;
}

// Raises the log start offset to `start`, and completes a deletion that an earlier pin has
// deferred.
void trim_partition(ClusterData& data, Index index, Topic& topic, Offset start) {
    const Index pin = pin_of(data, topic);
    if (topic.deferring_pin != pin) {
        topic.trimmed = std::max(topic.trimmed, std::exchange(topic.deferred_trim, {}));
        topic.deferring_pin = 0;
    }
    if (pin == 0) {
        topic.trimmed = std::max(topic.trimmed, start);
    } else if (start > topic.log_start_offset()) {
        topic.deferred_trim = start;
        topic.deferring_pin = pin;
    }
    if (topic.has_remote_history && topic.trimmed >= topic.compacted.end) topic.compacted = {};
    prune_remote_log(data, topic, index);
}

// Returns the first segment that a DropSegments must keep.  The records of the segments that stay
// only for a pin are deleted for clients.
SegmentNumber defer_pinned_drop(ClusterData& data, Index index, Topic& topic,
                                SegmentNumber first_kept) {
    if (topic.deferring_pin != 0) trim_partition(data, index, topic, {});
    const Offset start = std::as_const(topic).segments.lower_bound(first_kept)->second.base;
    const Offset needed =
        std::max({topic.retained_start(), topic.compacted.end, topic.first().base});
    if (start <= needed || pin_of(data, topic) == 0) return first_kept;
    trim_partition(data, index, topic, start);
    return segment_containing(topic, needed)->number;
}

// Returns true if turning remote storage off deletes the remote history.  Otherwise, the leader
// copies that history back.  Below cluster version 8, the broker accepts only the first case.
bool deletes_remote_history(const ClusterData& data, const TopicConfig& config) {
    return version_state(data).current < kClusterVersion8 ||
           (stored_value(config, "remote.log.delete.on.disable") == "true" &&
            stored_value(config, "cleanup.policy").value_or("").find("compact") ==
                std::string_view::npos);
}

}  // namespace

bool is_cleanup_stale(const ClusterData& data, const Topic& partition, Index config_version) {
    return config_version != 0 &&
           (config_version != partition.version || !may_clean_up(data, partition));
}

Topic* find_topic(ClusterData& data, TopicId id) {
    const auto found = data.topics.find(id);
    return found == data.topics.end() ? nullptr : &found->second;
}

Outcome check_next(const ClusterData& data, const TopicConfig& config, const NextSegment& next) {
    const auto& replicas = next.replicas;
    const std::size_t allowed = config.replication_factor + reassignment_of(config).target.size();
    if (replicas.size() > std::min(allowed, kMaxReplicas)) return Outcome::kInvalid;
    if (!distinct_nodes(replicas)) return Outcome::kInvalid;
    const auto is_leader = [&](const ReplicaId& r) { return r.node == next.leader.node; };
    if (std::ranges::none_of(replicas, is_leader)) return Outcome::kInvalid;
    if (ack_quorum(config, replicas.size()) < config.min_ack) return Outcome::kNotEnoughReplicas;
    const auto is_live = [&](const ReplicaId& replica) {
        const auto node = data.nodes.find(replica.node);
        return node != data.nodes.end() && node->second.state == NodeState::kLive &&
               node->second.disk == replica.disk;
    };
    if (!std::ranges::all_of(replicas, is_live) &&
        !may_keep_absent(data, replicas, ack_quorum(config, replicas.size())))
        return Outcome::kStaleNode;
    const Node& leader = data.nodes.at(next.leader.node);
    if (leader.boot != next.leader.boot || leader.state != NodeState::kLive)
        return Outcome::kStaleNode;
    return Outcome::kApplied;
}

Segment make_segment(const ClusterData& data, const TopicConfig& config, SegmentNumber number,
                     Offset base, const NextSegment& next, Index index) {
    const bool is_sparse =
        needs_sparse_segments(config) && version_state(data).current >= kClusterVersion5;
    return {.number = number,
            .epoch = Epoch{index},
            .state = SegmentState::kOpen,
            .leader = next.leader,
            .replicas = next.replicas,
            .ack_quorum = ack_quorum(config, next.replicas.size()),
            .durability = config.durability,
            .max_records = is_sparse ? kSparseSegmentOffsets : config.limits.max_records,
            .base = base,
            .opened_ms = next.wall_ms,
            .version = index};
}

TopicId add_partition(ClusterData& data, Index index, Topic partition, Offset start,
                      const NextSegment& next) {
    const TopicId id = partition.id = data.next_topic++;
    partition.version = index;
    Segment first = make_segment(data, partition.config, 1, start, next, index);
    first.leader_epoch = next.counts_leaders ? 0 : 1;
    partition.segments.emplace(1, std::move(first));
    data.topic_ids.emplace(partition.name, id);
    data.topics.emplace(id, std::move(partition));
    return id;
}

void configure_partition(ClusterData& data, Index index, Topic& partition, TopicConfig config) {
    if (partition.has_remote_history && has_remote_storage(partition.config) &&
        !has_remote_storage(config) && deletes_remote_history(data, config))
        trim_partition(data, index, partition, partition.first().base);
    partition.config = std::move(config);
    partition.version = index;
    update_companion(data, index, partition);
}

void erase_partition(ClusterData& data, Index index, Topic& partition) {
    data.group_index.remove_partition(partition);
    delete_remote_log(data, partition.id, index);
    data.topic_ids.erase(partition.name);
    data.topics.erase(partition.id);
}

CommandResult apply_body(ClusterData& data, Index index, const CreateTopic& command) {
    if (command.name.empty() || command.name.size() > kMaxNameBytes) {
        return rejected(Outcome::kInvalid);
    }
    if (fault_of(command.config) != nullptr) return rejected(Outcome::kInvalid);
    if (const auto taken = data.topic_ids.find(command.name); taken != data.topic_ids.end()) {
        return {.outcome = Outcome::kAlreadyExists, .topic = taken->second};
    }
    if (const auto name = parse_cluster_topic(command.name);
        name && find_record(data, name->topic) != nullptr)
        return rejected(Outcome::kStaleVersion);
    if (data.topics.size() + data.reserved_partitions >= max_partitions(data))
        return rejected(Outcome::kLimit);
    const Outcome check = check_next(data, command.config, command.next);
    if (check != Outcome::kApplied) return rejected(check);
    TopicConfig config = command.config;
    Offset start;
    if (config.settings.contains(kStartOffsetSetting) &&
        version_state(data).current >= kClusterVersion4) {
        start.value =
            parse_number<std::uint64_t>(config.settings.extract(kStartOffsetSetting).mapped())
                .value_or(kStartOffsetBound);
        if (start.value >= kStartOffsetBound) return rejected(Outcome::kInvalid);
    }

    const TopicId id = add_partition(
        data, index, {.name = command.name, .config = std::move(config)}, start, command.next);
    return {.topic = id, .segment = 1, .epoch = Epoch{index}};
}

CommandResult apply_body(ClusterData& data, Index index, const UpdateTopic& command) {
    Topic* topic = find_topic(data, command.topic);
    if (topic == nullptr) return rejected(Outcome::kNotFound);
    CommandResult result{.topic = topic->id};
    const auto [record, number] = record_of(data, *topic);
    TopicConfig config =
        record != nullptr ? with_replication_of(topic->config, command.config) : command.config;
    if (fault_of(config) != nullptr) {
        result.outcome = Outcome::kInvalid;
    } else if (topic->version != command.expect_version ||
               (record != nullptr && record->is_outdated(number))) {
        result.outcome = Outcome::kStaleVersion;
    } else {
        configure_partition(data, index, *topic, std::move(config));
    }
    return result;
}

CommandResult apply_body(ClusterData& data, Index index, const DeleteTopic& command) {
    Topic* topic = find_topic(data, command.topic);
    if (topic == nullptr) return rejected(Outcome::kNotFound);
    CommandResult result{.topic = topic->id};
    if (topic->version != command.expect_version || record_of(data, *topic).record != nullptr) {
        result.outcome = Outcome::kStaleVersion;
    } else {
        erase_partition(data, index, *topic);
    }
    return result;
}

CommandResult apply_body(ClusterData& data, Index index, const DropSegments& command) {
    Topic* topic = find_topic(data, command.topic);
    if (topic == nullptr) return rejected(Outcome::kNotFound);
    CommandResult result{.topic = topic->id, .segment = command.first_kept};
    // The last segment stays: it says where the topic goes on.
    if (command.first_kept > topic->last().number) {
        result.outcome = Outcome::kWrongState;
        return result;
    }
    if (is_cleanup_stale(data, *topic, command.config_version))
        return rejected(Outcome::kStaleVersion);
    // A group may have been reset, or have made its first commit, since the proposal.
    if (command.read_end != Offset() &&
        slowest_cursor(*topic, slowest_logged_position(data, *topic)) < command.read_end)
        return rejected(Outcome::kStaleVersion);
    result.segment = defer_pinned_drop(data, index, *topic, command.first_kept);
    const Offset local_start = topic->first().base;
    auto& segments = topic->segments;
    segments.erase(segments.begin(), segments.lower_bound(result.segment));
    if (version_state(data).current >= kClusterVersion3) {
        const SegmentNumber last = topic->last().number;
        segments.erase_if(
            [&](const auto& entry) { return entry.first != last && has_no_offsets(entry.second); });
    }
    // Retention has taken what is younger.
    if (topic->first().base > local_start) {
        topic->has_remote_history = false;
        topic->producer_state = std::string();
    }
    if (topic->first().base > topic->compacted.end && !topic->has_remote_history)
        topic->compacted = {};
    prune_remote_log(data, *topic, index);
    result.epoch = topic->first().epoch;
    return result;
}

CommandResult apply_body(ClusterData& data, Index index, const TrimTopics& command) {
    if (command.trims.empty() || command.trims.size() > kMaxTrimsPerCommand) {
        return rejected(Outcome::kInvalid);
    }
    CommandResult result;
    for (const TopicTrim& trim : command.trims) {
        Topic* topic = find_topic(data, trim.topic);
        if (topic == nullptr) {
            result.items.push_back(Outcome::kNotFound);
        } else if (is_cleanup_stale(data, *topic, trim.config_version)) {
            result.items.push_back(Outcome::kStaleVersion);
        } else if (trim.config_version == 0 && is_protected(data, *topic)) {
            result.items.push_back(Outcome::kWrongState);
        } else if (trim.log_start > offset_limit(*topic)) {
            result.items.push_back(Outcome::kOutOfRange);
        } else {
            trim_partition(data, index, *topic, trim.log_start);
            result.items.push_back(Outcome::kApplied);
        }
    }
    return result;
}

bool can_begin(const Topic& topic, const Compacted& compacted) {
    return compacted.base < compacted.end &&
           (compacted.end >= topic.first().base || topic.has_remote_history) &&
           compacted.end <= topic.last().base && compacted.tombstones.size() <= kMaxTombstoneAges;
}

CommandResult apply_body(ClusterData& data, Index index, const SetCompacted& command) {
    const Compacted& next = command.compacted;
    Topic* const topic = find_topic(data, command.topic);
    const Topic* const companion = find_topic(data, next.companion);
    if (topic == nullptr || companion == nullptr) return rejected(Outcome::kNotFound);
    if (topic->is_companion() || !companion->is_companion()) return rejected(Outcome::kInvalid);
    if (topic->compacted.companion != command.expect_companion)
        return rejected(Outcome::kStaleEpoch);
    if (is_cleanup_stale(data, *topic, command.config_version))
        return rejected(Outcome::kStaleVersion);
    if (!can_begin(*topic, next) || next.end < topic->compacted.end)
        return rejected(Outcome::kOutOfRange);
    std::uint64_t sealed = 0;
    for (const auto& [number, segment] : companion->segments)
        if (segment.base.value == sealed) sealed += segment.length;
    if (sealed != next.end - next.base) return rejected(Outcome::kWrongState);

    // A copy leaves an up-to-date remote log up to date, so nothing is uploaded again.
    const RemoteLog* const log = data.remote_log(topic->id);
    if (command.is_copy && log != nullptr &&
        (command.expect_companion == 0 ||
         (!topic->has_remote_history && log->compaction_output == command.expect_companion)))
        data.remote_logs.at(topic->id).compaction_output = next.companion;
    topic->trimmed = topic->retained_start();  // What was deleted meanwhile stays so.
    topic->compacted = next;
    prune_remote_log(data, *topic, index);
    update_companion(data, index, *topic);
    return {.topic = topic->id};
}

}  // namespace walrus::cluster
