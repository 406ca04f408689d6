// The life of an object (reserved, committed, released, forgotten), and the remote logs.
#include <algorithm>
#include <iterator>
#include <ranges>
#include <utility>

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/apply/apply.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/topics/replacement_log.h"

namespace walrus::cluster {
namespace {

void release_object(ClusterData& data, StoredObject& object, Index index) {
    object.released = index;
    ++data.object_totals.released;
}

void release_extent(ClusterData& data, const Extent& extent, Index index) {
    StoredObject& object = data.objects.at(extent.object);
    object.live_bytes -= static_cast<std::uint32_t>(extent.size_bytes());
    if (object.live_bytes == 0) release_object(data, object, index);
}

// Removes the extents that start in [from, to), and the log if that leaves it empty.
void erase_extents(ClusterData& data, TopicId id, Offset from, Offset to, Index index) {
    RemoteLog& log = data.remote_logs.at(id);
    const auto first = std::as_const(log.extents).lower_bound(from.value);
    const auto last = std::as_const(log.extents).lower_bound(to.value);
    for (auto at = first; at != last; ++at) release_extent(data, at->second, index);
    log.extents.erase(first, last);
    if (log.extents.empty()) data.remote_logs.erase(id);
}

void erase_log(ClusterData& data, TopicId key, Index index) {
    if (data.remote_logs.contains(key)) erase_extents(data, key, {}, Offset{kMaxPosition}, index);
}

// Removes the extents that end at or before `start`.
void trim_log(ClusterData& data, TopicId key, Offset start, Index index) {
    const RemoteLog* const log = data.remote_log(key);
    if (log == nullptr || log->extents.begin()->second.end > start) return;
    const Extent* const kept = log->find(start);
    const Offset end = kept == nullptr ? start : kept->base;
    std::erase_if(data.remote_logs.at(key).aborted,
                  [&](const records::AbortedRange& range) { return range.marker < start; });
    erase_extents(data, key, {}, end, index);
}

// Puts the replacement in force if it has caught up, and deletes it if it has become useless.
void settle_replacement(ClusterData& data, const Topic& topic, Index index) {
    const TopicId key = replacement_key(topic.id);
    const RemoteLog* const next = data.remote_log(key);
    if (next == nullptr) return;
    const RemoteLog* const old = data.remote_log(topic.id);
    if (!is_outdated_by_compaction(topic, old) ||
        next->compaction_output != topic.compacted.companion)
        return erase_log(data, key, index);
    // Before the end of the compacted offsets, a key may still lack its only remaining record.
    if (next->end() < std::max(old->end(), topic.compacted.end) ||
        std::max(next->stable_end(), topic.retained_start()) < old->stable_end())
        return;
    RemoteLog complete = std::move(data.remote_logs.at(key));
    data.remote_logs.erase(key);
    erase_log(data, topic.id, index);
    data.remote_logs[topic.id] = std::move(complete);
}

bool is_well_formed(const CommitObject& command) {
    std::uint64_t live_bytes = 0;
    for (const RemoteAppend& append : command.appends) {
        const Extent* before = nullptr;
        for (const Extent& extent : append.extents) {
            const bool follows = before == nullptr || (before->end == extent.base &&
                                                       (before->is_stable || !extent.is_stable));
            if (!follows || extent.base >= extent.end || extent.object != command.object ||
                extent.batch_bytes == 0 ||
                extent.position + extent.size_bytes() > command.size_bytes)
                return false;
            live_bytes += extent.size_bytes();
            before = &extent;
        }
        if (before == nullptr) return false;
    }
    for (const ExtentMove& move : command.moves) {
        const Extent& copy = move.trimmed ? *move.trimmed : move.extent;
        if (move.position + copy.size_bytes() > command.size_bytes || copy.batch_bytes == 0 ||
            copy.base < move.extent.base || copy.base >= copy.end || copy.end != move.extent.end ||
            copy.is_stable != move.extent.is_stable)
            return false;
        live_bytes += copy.size_bytes();
    }
    // A later item must not release the object by replacing an earlier one.
    std::vector<TopicId> ids;
    ids.reserve(command.appends.size());
    for (const RemoteAppend& append : command.appends) ids.push_back(append.topic);
    std::ranges::sort(ids);
    return live_bytes <= command.size_bytes && std::ranges::adjacent_find(ids) == ids.end() &&
           (command.appends.empty() || command.moves.empty());
}

// Returns true if the extents can replace everything from their base on.
bool continues_log(const RemoteLog* log, const Topic& topic, const Extent& first) {
    if (topic.has_remote_history && first.base < topic.first().base) return false;
    if (first.base <= topic.retained_start() && !topic.has_remote_history) return true;
    if (log == nullptr || (first.is_stable && first.base > log->stable_end())) return false;
    return first.base == log->end() || log->extents.contains(first.base.value);
}

// Does nothing if the partition has changed in a way that makes the extents useless.
void append_extents(ClusterData& data, Index index, const RemoteAppend& append) {
    const ClusterData& known = data;
    const auto found = known.topics.find(append.topic);
    if (found == known.topics.end()) return;
    const Topic& topic = found->second;
    const Extent& first = append.extents.front();
    const Offset end = append.extents.back().end;
    // In a weak durability class, a seal can take back offsets that were read before it.
    const Segment* const newest = topic.segment(append.last_segment);
    if (newest == nullptr || (newest->state == SegmentState::kSealed && end > newest->end()))
        return;
    // An upload from before an unclean seal must not replace the extents that the seal has kept.
    if (newest->lost_records > 0 && version_state(data).current >= kClusterVersion9) return;
    if (append.compaction_output != topic.compacted.companion) return;
    const Offset start = topic.retained_start();
    if (end > offset_limit(topic) || end <= start) return;
    const bool is_replacement = is_outdated_by_compaction(topic, known.remote_log(topic.id)) &&
                                version_state(data).current >= kClusterVersion8;
    const TopicId key = is_replacement ? replacement_key(topic.id) : topic.id;
    const RemoteLog* const old = known.remote_log(key);
    if (!continues_log(old, topic, first)) return;

    const bool starts_over = first.base <= start;
    if (old != nullptr)
        erase_extents(data, key, starts_over ? Offset{} : first.base, Offset{kMaxPosition}, index);
    RemoteLog& log = data.remote_logs[key];
    for (const Extent& extent : append.extents) {
        log.extents.emplace(extent.base.value, extent);
        data.objects.at(extent.object).live_bytes +=
            static_cast<std::uint32_t>(extent.size_bytes());
    }
    log.compaction_output = topic.compacted.companion;
    log.unstable_transactions = append.unstable_transactions;
    if (first.base < topic.compacted.end) log.compacted_end = topic.compacted.end;
    settle_replacement(data, topic, index);
}

void move_extent(ClusterData& data, Index index, ObjectId object, const ExtentMove& move) {
    const RemoteLog* const log = data.remote_log(move.topic);
    const Extent* const current = log == nullptr ? nullptr : log->find(move.extent.base);
    if (is_replacement_key(move.topic) || current == nullptr || *current != move.extent ||
        current->object == object)
        return;
    if (move.trimmed && move.trimmed->base != move.extent.base &&
        (move.extent.base != log->extents.begin()->second.base ||
         move.trimmed->base > std::as_const(data).topics.at(move.topic).retained_start()))
        return;
    release_extent(data, move.extent, index);
    Extent extent = move.trimmed.value_or(move.extent);
    extent.object = object;
    extent.position = move.position;
    auto& extents = data.remote_logs.at(move.topic).extents;
    extents.erase(move.extent.base.value);
    extents.emplace(extent.base.value, extent);
    data.objects.at(object).live_bytes += static_cast<std::uint32_t>(extent.size_bytes());
}

// Returns the end of the last segment whose records no running broker may have.
Offset unavailable_end(const ClusterData& data, const Topic& partition) {
    const auto is_live = [&](const ReplicaId& replica) { return is_live_copy(data, replica); };
    for (const auto& [number, segment] : std::views::reverse(partition.segments)) {
        if (segment.state == SegmentState::kSealing) return Offset{kMaxPosition};
        if (segment.lost_records > 0 ||
            (segment.length > 0 && std::ranges::none_of(segment.replicas, is_live)))
            return segment.end();
    }
    return {};
}

}  // namespace

void prune_remote_log(ClusterData& data, Topic& topic, Index index) {
    if (std::max(topic.trimmed, topic.compacted.end) >= topic.first().base)
        topic.has_remote_history = false;
    trim_log(data, topic.id, topic.retained_start(), index);
    trim_log(data, replacement_key(topic.id), topic.retained_start(), index);
    settle_replacement(data, topic, index);
}

void delete_remote_log(ClusterData& data, TopicId topic, Index index) {
    erase_log(data, topic, index);
    erase_log(data, replacement_key(topic), index);
}

void truncate_remote_log(ClusterData& data, TopicId topic, Offset end, Index index) {
    if (const RemoteLog* const next = data.remote_log(replacement_key(topic));
        next != nullptr && std::max(next->end(), data.remote_log(topic)->end()) > end)
        erase_log(data, replacement_key(topic), index);
    const RemoteLog* const log = data.remote_log(topic);
    if (log == nullptr || log->end() <= end) return;
    data.remote_logs.at(topic).unstable_transactions.reset();
    const Extent* const first = data.remote_log(topic)->find(end);
    const Topic& partition = std::as_const(data).topics.at(topic);
    // An extent can hold the only copy of older records.  Then only its end is taken back.
    if (first != nullptr && partition.has_remote_history && first->base < partition.first().base) {
        data.remote_logs.at(topic).extents.at(first->base.value).end = end;
        return erase_extents(data, topic, end, Offset{kMaxPosition}, index);
    }
    erase_extents(data, topic, first == nullptr ? Offset{} : first->base, Offset{kMaxPosition},
                  index);
}

void forget_extents(ClusterData& data, TopicId topic, Offset from, Index index) {
    erase_log(data, replacement_key(topic), index);
    if (data.remote_log(topic) == nullptr) return;
    const Topic& partition = std::as_const(data).topics.at(topic);
    if (partition.has_remote_history) from = std::max(from, partition.first().base);
    truncate_remote_log(data, topic, from, index);
}

void request_offset_refill(ClusterData& data, const Topic& partition, Index index) {
    if (!is_coordinator_log(partition)) return;
    const std::string name = lost_offsets_note(static_cast<std::uint32_t>(
        leading_number(std::string_view(partition.name).substr(kCoordinatorLogPrefix.size()))));
    // An unfinished refill still needs the checkpoints from before the earlier loss.
    const auto& notes = std::as_const(data).notes;
    const auto source = notes.find(notes.contains(name) ? name : kLastCheckpointNote);
    if (source != notes.end()) apply_body(data, index, SetNotes{{{name, source->second.text}}});
}

void keep_uploaded_records(ClusterData& data, TopicId topic, Offset from, Offset to, Index index) {
    const RemoteLog* const before = data.remote_log(topic);
    if (before == nullptr || !before->unstable_transactions) return;
    const Topic& partition = std::as_const(data).topics.at(topic);
    const Offset unstable = before->stable_end();
    if (std::max({from, unstable, partition.compacted.end}) >= std::min(to, before->end())) return;
    // The transactions that begin in later, healthy segments can still commit.  Those segments are
    // uploaded again.
    const Offset end = std::min(before->end(), std::max(to, unavailable_end(data, partition)));
    const Offset last{end.value - 1};
    RemoteLog& log = data.remote_logs.at(topic);
    const records::TransactionLedger transactions = *std::exchange(log.unstable_transactions, {});
    for (const records::AbortedRange& range : transactions.aborted)
        if (range.first < end) log.aborted.push_back(range);
    for (const auto& [producer, first] : transactions.open)
        if (first < end) log.aborted.push_back({producer, first, last});
    std::ranges::stable_sort(log.aborted, {}, &records::AbortedRange::marker);
    for (Offset base = unstable; base < end;) {
        Extent& extent = log.extents.at(base.value);
        extent.is_stable = true;
        base = extent.end = std::min(extent.end, end);
    }
    erase_extents(data, topic, end, Offset{kMaxPosition}, index);
    erase_log(data, replacement_key(topic), index);
}

CommandResult apply_body(ClusterData& data, Index index, const ForgetExtents& command) {
    for (const auto& [topic, from] : command.from) forget_extents(data, topic, from, index);
    if (!command.is_for_all) return {};
    for (const auto& [topic, partition] : std::as_const(data).topics)
        forget_extents(data, topic, {}, index);
    return {};
}

CommandResult apply_body(ClusterData& data, Index index, const ReserveObject& command) {
    if (version_state(data).current < kClusterVersion6) return rejected(Outcome::kWrongState);
    if (command.generation == 0 || command.generation > kLastGeneration || index_of(index) != index)
        return rejected(Outcome::kInvalid);
    const bool is_new = data.objects.try_emplace(make_object_id(command.generation, index)).second;
    return is_new ? CommandResult() : rejected(Outcome::kAlreadyExists);
}

CommandResult apply_body(ClusterData& data, Index index, const CommitObject& command) {
    const auto found = data.objects.find(command.object);
    if (found == data.objects.end()) return rejected(Outcome::kNotFound);
    StoredObject& object = found->second;
    if (!object.is_reserved()) return rejected(Outcome::kWrongState);
    if (!is_well_formed(command)) return rejected(Outcome::kInvalid);
    object.size_bytes = command.size_bytes;
    data.object_totals.size_bytes += object.size_bytes;
    for (const RemoteAppend& append : command.appends) append_extents(data, index, append);
    for (const ExtentMove& move : command.moves) move_extent(data, index, command.object, move);
    if (object.live_bytes == 0) release_object(data, object, index);
    return {};
}

CommandResult apply_body(ClusterData& data, Index, const ForgetObjects& command) {
    for (const ObjectId id : command.objects) {
        const auto found = data.objects.find(id);
        if (found == data.objects.end() || found->second.released == 0) continue;
        data.object_totals.size_bytes -= found->second.size_bytes;
        --data.object_totals.released;
        data.objects.erase(found);
    }
    return {};
}

CommandResult apply_body(ClusterData& data, Index index, const OffloadSegments& command) {
    Topic* const topic = find_topic(data, command.topic);
    if (topic == nullptr) return rejected(Outcome::kNotFound);
    if (is_cleanup_stale(data, *topic, command.config_version))
        return rejected(Outcome::kStaleVersion);
    const Segment* const kept = topic->segment(command.first_kept);
    const RemoteLog* const log = data.remote_log(topic->id);
    if (kept == nullptr || log == nullptr || !has_remote_storage(topic->config) ||
        log->stable_end() < kept->base || kept->base < topic->compacted.end)
        return rejected(Outcome::kWrongState);
    if (command.producer_state.size() > kMaxProducerStateBytes) return rejected(Outcome::kInvalid);
    if (kept->base > topic->first().base) {
        const bool has_later_records = topic->last().base + topic->last().length > kept->base;
        topic->producer_state = has_later_records ? "" : command.producer_state;
    }
    topic->trimmed = topic->retained_start();
    topic->compacted = {};
    topic->has_remote_history = true;
    topic->segments.erase(topic->segments.begin(), topic->segments.lower_bound(command.first_kept));
    prune_remote_log(data, *topic, index);
    return {.topic = topic->id, .segment = command.first_kept, .epoch = topic->first().epoch};
}

}  // namespace walrus::cluster
