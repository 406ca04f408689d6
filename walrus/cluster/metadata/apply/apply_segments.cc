// The life of a segment: open, sealing, sealed; and where its copies are.
#include <algorithm>
#include <iterator>

#include "walrus/cluster/metadata/apply/apply.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/cluster/metadata/mutants.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/segment_list.h"

namespace walrus::cluster {
namespace {

// The topic and its unsealed last segment, if that is what `key` means.
struct Target {
    Topic* topic = nullptr;
    Segment* segment = nullptr;
    CommandResult result;  // Filled in for the answer.

    CommandResult reject(Outcome outcome) {
        result.outcome = outcome;
        return result;
    }
};

Target find(ClusterData& data, const SegmentKey& key) {
    Target target;
    target.topic = find_topic(data, key.topic);
    if (target.topic == nullptr) {
        target.result.outcome = Outcome::kNotFound;
        return target;
    }
    target.result.topic = key.topic;
    const auto found = target.topic->segments.find(key.segment);
    if (found == target.topic->segments.end()) {
        target.result.outcome = Outcome::kNotFound;
        return target;
    }
    target.segment = &found->second;
    target.result.segment = key.segment;
    target.result.epoch = target.segment->epoch;
    return target;
}

// CAS: the proposer must know the present reign.
Outcome check_reign(const Segment& segment, SegmentState state, Epoch expect_epoch) {
    if (segment.epoch != expect_epoch) return Outcome::kStaleEpoch;
    return segment.state == state ? Outcome::kApplied : Outcome::kWrongState;
}

// Offsets beyond max_records were never given out, so no honest proposer seals more.
bool possible(const Segment& segment, const SealedContent& content) {
    return content.length <= segment.max_records && content.bytes < kMaxPosition;
}

bool room_after(Offset base) {
    return base.value < kMaxPosition;
}

// Seals the segment on `holders`.  A failed replica among them stays incomplete until its broker
// reports otherwise, because the proposer may remember a response from before the loss.
void seal(Segment& segment, const SealedContent& content, std::vector<ReplicaId> holders,
          std::uint64_t wall_ms, Index index) {
    for (ReplicaId& holder : holders)
        if (segment.failed_replicas != 0 && content.length > 0 &&
            segment.has_replica(holder.node) && !segment.has_complete_replica(holder.node))
            holder.disk = kNoDisk;
    segment.replicas = std::move(holders);
    segment.state = SegmentState::kSealed;
    segment.length = content.length;
    segment.bytes = content.bytes;
    segment.chain = content.chain;
    segment.failed_replicas = 0;
    segment.sealed_ms = wall_ms;
    segment.version = index;
}

// Copies that promise less than the disk may lose what had been read and deleted.  Its offsets are
// given out again then, and what they name is not deleted.
void keep_what_follows(ClusterData& data, Topic& topic, Index index) {
    truncate_remote_log(data, topic.id, topic.last().end(), index);
    topic.trimmed = std::min(topic.trimmed, topic.last().end());
    topic.deferred_trim = std::min(topic.deferred_trim, topic.last().end());
    if (topic.last().length > 0) topic.producer_state = std::string();
}

// The opened segment, for the result.
void open_next(const ClusterData& data, Topic& topic, const NextSegment& next, Index index,
               CommandResult& result) {
    const Segment& last = topic.last();
    Segment opened = make_segment(data, topic.config, last.number + 1, last.end(), next, index);
    const bool is_same_leader = next.counts_leaders && next.leader == last.leader;
    opened.leader_epoch = last.leader_epoch + (is_same_leader ? 0 : 1);
    result.segment = opened.number;
    result.epoch = opened.epoch;
    // Restarts would otherwise leave a trail of empty segments in an idle partition.
    if (has_no_offsets(last) && version_state(data).current >= kClusterVersion3)
        topic.segments.erase(std::prev(topic.segments.end()));
    topic.segments.emplace(opened.number, std::move(opened));
}

std::size_t live_copies(const ClusterData& data, const std::vector<ReplicaId>& replicas) {
    return static_cast<std::size_t>(std::ranges::count_if(
        replicas, [&](const ReplicaId& replica) { return is_live_copy(data, replica); }));
}

std::size_t serving_nodes(const ClusterData& data) {
    return static_cast<std::size_t>(
        std::ranges::count_if(data.nodes, [](const auto& entry) { return entry.second.serves(); }));
}

bool is_down_replica(const ClusterData& data, const Segment& segment, const ReplicaId& replica) {
    const auto found = data.nodes.find(replica.node);
    return found != data.nodes.end() && found->second.state == NodeState::kDown &&
           found->second.disk == replica.disk && segment.has_replica(replica.node);
}

// I7: A holders, or every node there is; each distinct and live.  With `allows_down`, all but the
// first may also be replicas of the segment on brokers that are down.
Outcome check_holders(const ClusterData& data, const Segment& segment,
                      const std::vector<ReplicaId>& holders, std::size_t wanted,
                      bool allows_down = false) {
    std::vector<NodeId> nodes;
    for (const ReplicaId& holder : holders) {
        const bool may_be_down = allows_down && !nodes.empty();
        if (!is_live_copy(data, holder) && !(may_be_down && is_down_replica(data, segment, holder)))
            return Outcome::kStaleNode;
        // A member of the segment counts only with the disk it had (I12).
        const ReplicaId* member = segment.replica(holder.node);
        if (member != nullptr && *member != holder && !member->is_incomplete())
            return Outcome::kStaleNode;
        nodes.push_back(holder.node);
    }
    std::ranges::sort(nodes);
    if (std::ranges::adjacent_find(nodes) != nodes.end() || nodes.size() > kMaxReplicas) {
        return Outcome::kInvalid;
    }
    const std::size_t enough =
        std::min(wanted, serving_nodes(data) - count_failed_replicas(data, segment));
    return !holders.empty() && holders.size() >= enough ? Outcome::kApplied
                                                        : Outcome::kNotEnoughReplicas;
}

// Returns true if the command only reports whether a replica that the segment lists is complete.
bool reports_completeness(const ClusterData& data, const Segment& segment,
                          const ChangeReplicas& command) {
    return command.add.size() == 1 && command.remove.empty() &&
           segment.has_replica(command.add[0].node) &&
           version_state(data).current >= kClusterVersion9;
}

// A broker reports an incomplete replica before it registers, so that needs no live broker.
Outcome record_completeness(const ClusterData& data, Segment& segment,
                            const ChangeReplicas& command) {
    const ReplicaId& replica = command.add[0];
    if (segment.version != command.expect_version) return Outcome::kStaleVersion;
    if (replica.node != command.holder.node) return Outcome::kStaleNode;
    if (!replica.is_incomplete() &&
        (!is_live_copy(data, replica) || data.nodes.at(replica.node).boot != command.holder.boot))
        return Outcome::kStaleNode;
    if (segment.has_complete_replica(replica.node) != replica.is_incomplete())
        return Outcome::kInvalid;
    const auto listed = std::ranges::find(segment.replicas, replica.node, &ReplicaId::node);
    if (segment.state == SegmentState::kSealed)
        *listed = replica;
    else
        segment.failed_replicas ^=
            static_cast<std::uint16_t>(1U << (listed - segment.replicas.begin()));
    return Outcome::kApplied;
}

}  // namespace

CommandResult apply_body(ClusterData& data, Index index, const SealAndOpen& command) {
    Target target = find(data, command.key);
    if (target.segment == nullptr) return target.result;
    Segment& segment = *target.segment;
    Outcome check = check_reign(segment, SegmentState::kOpen, command.expect_epoch);
    if (check != Outcome::kApplied) return target.reject(check);
    if (!possible(segment, command.content)) return target.reject(Outcome::kInvalid);
    if (!room_after(segment.base + command.content.length)) return target.reject(Outcome::kLimit);
    check = check_holders(data, segment, command.holders, segment.ack_quorum);
    if (check != Outcome::kApplied) return target.reject(check);
    check = check_next(data, target.topic->config, command.next);
    if (check != Outcome::kApplied) return target.reject(check);

    seal(segment, command.content, command.holders, command.next.wall_ms, index);
    keep_what_follows(data, *target.topic, index);
    open_next(data, *target.topic, command.next, index, target.result);
    return target.result;
}

CommandResult apply_body(ClusterData& data, Index index, const BeginSeal& command) {
    Target target = find(data, command.key);
    if (target.segment == nullptr) return target.result;
    Segment& segment = *target.segment;
    if (segment.epoch != command.expect_epoch) return target.reject(Outcome::kStaleEpoch);
    if (segment.state == SegmentState::kSealed) return target.reject(Outcome::kWrongState);
    segment.state = SegmentState::kSealing;
    segment.epoch = Epoch{index};
    segment.version = index;
    target.result.epoch = segment.epoch;
    return target.result;
}

CommandResult apply_body(ClusterData& data, Index index, const Seal& command) {
    Target target = find(data, command.key);
    if (target.segment == nullptr) return target.result;
    Segment& segment = *target.segment;
    Outcome check = check_reign(segment, SegmentState::kSealing, command.expect_epoch);
    if (check != Outcome::kApplied && !mutant_on(Mutant::kSealWithoutCas)) {
        return target.reject(check);
    }
    if (!possible(segment, command.content)) return target.reject(Outcome::kInvalid);
    if (!room_after(segment.base + command.content.length)) return target.reject(Outcome::kLimit);
    check = check_holders(data, segment, command.holders, segment.ack_quorum,
                          version_state(data).current >= kClusterVersion7);
    if (check != Outcome::kApplied) return target.reject(check);
    if (command.next) {
        check = check_next(data, target.topic->config, *command.next);
        if (check != Outcome::kApplied) return target.reject(check);
    }

    seal(segment, command.content, command.holders, command.wall_ms, index);
    keep_what_follows(data, *target.topic, index);
    if (command.next) open_next(data, *target.topic, *command.next, index, target.result);
    return target.result;
}

CommandResult apply_body(ClusterData& data, Index index, const UncleanSeal& command) {
    Target target = find(data, command.key);
    if (target.segment == nullptr) return target.result;
    Segment& segment = *target.segment;
    const bool is_sealed = segment.state == SegmentState::kSealed;
    // Nothing at all may be left, and then nobody holds it.
    const bool nothing_left = command.content.length == 0 && command.holders.empty();
    const bool is_version_7 = version_state(data).current >= kClusterVersion7;
    const bool discards = is_version_7 && is_sealed && nothing_left;
    if (discards && live_copies(data, segment.replicas) > 0) return target.reject(Outcome::kInUse);
    const bool shortens = is_sealed && (discards || segment.durability != Durability::kDisk) &&
                          command.content.length < segment.length;
    Outcome check = check_reign(segment, shortens ? SegmentState::kSealed : SegmentState::kSealing,
                                command.expect_epoch);
    if (check != Outcome::kApplied) return target.reject(check);
    if (!possible(segment, command.content) || command.reason.empty() ||
        command.reason.size() > kMaxReasonBytes) {
        return target.reject(Outcome::kInvalid);
    }
    if (!room_after(segment.base + segment.max_records)) return target.reject(Outcome::kLimit);
    check = nothing_left ? Outcome::kApplied : check_holders(data, segment, command.holders, 1);
    if (check != Outcome::kApplied) return target.reject(check);

    // No client has seen the offsets of unsealed compaction output, so none need to be skipped.
    const std::uint64_t unsealed_end =
        is_version_7 && target.topic->is_companion() ? command.content.length : segment.max_records;
    const std::uint64_t end = shortens ? segment.length + segment.lost_records : unsealed_end;
    seal(segment, command.content, command.holders, shortens ? segment.sealed_ms : command.wall_ms,
         index);
    // An acknowledged offset must never name another record.
    segment.lost_records = end - command.content.length;
    // A sealed segment keeps its end, so no offset will be assigned again.
    if (!is_version_7 || !is_sealed) keep_what_follows(data, *target.topic, index);
    if (nothing_left) request_offset_refill(data, *target.topic, index);
    keep_uploaded_records(data, command.key.topic, segment.base + segment.length, segment.end(),
                          index);
    return target.result;
}

CommandResult apply_body(ClusterData& data, Index index, const OpenSegment& command) {
    Topic* topic = find_topic(data, command.topic);
    if (topic == nullptr) return rejected(Outcome::kNotFound);
    CommandResult result{
        .topic = topic->id, .segment = topic->last().number, .epoch = topic->last().epoch};
    const bool blind = mutant_on(Mutant::kOpenWithoutCas);
    if (topic->last().number != command.expect_last && !blind) {
        result.outcome = Outcome::kStaleVersion;
    } else if (topic->last().state != SegmentState::kSealed && !blind) {
        result.outcome = Outcome::kWrongState;
    } else {
        result.outcome = check_next(data, topic->config, command.next);
    }
    if (result.applied()) open_next(data, *topic, command.next, index, result);
    return result;
}

CommandResult apply_body(ClusterData& data, Index index, const ChangeReplicas& command) {
    Target target = find(data, command.key);
    if (target.segment == nullptr) return target.result;
    Segment& segment = *target.segment;
    if (reports_completeness(data, segment, command)) {
        target.result.outcome = record_completeness(data, segment, command);
        if (target.result.applied()) segment.version = index;
        return target.result;
    }
    if (segment.state != SegmentState::kSealed) return target.reject(Outcome::kWrongState);
    if (segment.version != command.expect_version) return target.reject(Outcome::kStaleVersion);

    std::vector<ReplicaId> after;
    for (const ReplicaId& replica : segment.replicas) {
        if (!std::ranges::contains(command.remove, replica)) after.push_back(replica);
    }
    for (const ReplicaId& replica : command.add) {
        if (!is_live_copy(data, replica)) return target.reject(Outcome::kStaleNode);
        // I7: what another run proposed may have been removed when this one began.
        const bool same_run = replica.node == command.holder.node &&
                              data.nodes.at(replica.node).boot == command.holder.boot;
        if (!same_run) return target.reject(Outcome::kStaleNode);
        const auto same_node = [&](const ReplicaId& r) { return r.node == replica.node; };
        if (std::ranges::any_of(after, same_node)) return target.reject(Outcome::kInvalid);
        after.push_back(replica);
    }
    if (after.size() > kMaxReplicas) return target.reject(Outcome::kLimit);
    // I7: a copy goes only when enough live ones stay, and never the last one.  The topic may ask
    // for fewer than it did.
    const std::size_t before = live_copies(data, segment.replicas);
    const std::size_t wanted = std::min(segment.ack_quorum, target.topic->config.ack_quorum);
    const std::size_t enough = std::max<std::size_t>(1, std::min(wanted, before));
    const bool empty = segment.length == 0;
    if (!empty && !command.remove.empty() && live_copies(data, after) < enough) {
        return target.reject(Outcome::kNotEnoughReplicas);
    }
    segment.replicas = std::move(after);
    segment.version = index;
    return target.result;
}

}  // namespace walrus::cluster
