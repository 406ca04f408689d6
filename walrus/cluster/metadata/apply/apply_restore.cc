// The command that gives a restored topic its remote history.
#include <algorithm>
#include <set>
#include <utility>

#include "walrus/cluster/metadata/apply/apply.h"
#include "walrus/cluster/metadata/topics/topic_lookup.h"

namespace walrus::cluster {
namespace {

bool belongs_to(const ClusterData& data, TopicId partition, const TopicRecord& record) {
    const auto found = data.topics.find(partition);
    return found != data.topics.end() && record_of(data, found->second).record == &record;
}

Outcome check_slice(const ClusterData& data, const HistorySlice& slice) {
    if (slice.extents.empty() || slice.start >= slice.extents.front().end) return Outcome::kInvalid;
    Offset end = slice.extents.front().base;
    for (const Extent& extent : slice.extents)
        if (std::exchange(end, extent.end) != extent.base || extent.base >= extent.end ||
            extent.batch_bytes == 0 || !extent.is_stable)
            return Outcome::kInvalid;
    const Topic& partition = data.topics.at(slice.topic);
    const RemoteLog* const log = data.remote_log(slice.topic);
    const Offset reached =
        log == nullptr ? partition.first().base : log->extents.begin()->second.base;
    if (end == reached) return Outcome::kApplied;
    return end > reached && log != nullptr ? Outcome::kAlreadyExists : Outcome::kOutOfRange;
}

// Checks the command, and adds the slices that have not been applied before to `fresh`.
Outcome check_history(const ClusterData& data, const TopicRecord& record,
                      const RestoreHistory& command, std::vector<const HistorySlice*>& fresh) {
    std::set<TopicId> seen;
    std::map<ObjectId, std::uint64_t> added_bytes;
    for (const HistorySlice& slice : command.slices) {
        if (!belongs_to(data, slice.topic, record) || !seen.insert(slice.topic).second)
            return Outcome::kInvalid;
        const Outcome checked = check_slice(data, slice);
        if (checked == Outcome::kAlreadyExists) continue;
        if (checked != Outcome::kApplied) return checked;
        fresh.push_back(&slice);
        for (const Extent& extent : slice.extents)
            added_bytes[extent.object] += extent.size_bytes();
    }
    for (const auto& [id, bytes] : added_bytes) {
        if (!command.object_bytes.contains(id)) return Outcome::kInvalid;
        const auto known = data.objects.find(id);
        if (bytes + (known == data.objects.end() ? 0 : known->second.live_bytes) > UINT32_MAX)
            return Outcome::kLimit;
    }
    const auto is_valid = [&](const CursorCommit& commit) {
        return belongs_to(data, commit.topic, record) && commit.consumer.size() <= kMaxNameBytes &&
               commit.note.metadata.size() <= kMaxCommitMetadataBytes;
    };
    return std::ranges::all_of(command.offsets, is_valid) ? Outcome::kApplied : Outcome::kInvalid;
}

void prepend_slice(ClusterData& data, const RestoreHistory& command, const HistorySlice& slice) {
    RemoteLog& log = data.remote_logs[slice.topic];
    if (log.extents.empty()) {
        log.compacted_end = slice.compacted_end;
        log.aborted = slice.aborted;
    }
    for (const Extent& extent : slice.extents) {
        log.extents.emplace(extent.base.value, extent);
        // The table lacks an object that only a checkpoint of an earlier generation has.
        StoredObject& object = data.objects[extent.object];
        if (object.size_bytes == 0) {
            object.size_bytes = command.object_bytes.at(extent.object);
            data.object_totals.size_bytes += object.size_bytes;
        }
        if (std::exchange(object.released, 0) != 0) --data.object_totals.released;
        object.live_bytes += static_cast<std::uint32_t>(extent.size_bytes());
    }
    Topic& partition = data.topics.at(slice.topic);
    partition.trimmed = std::max(slice.start, slice.extents.front().base);
    partition.has_remote_history = true;
}

}  // namespace

CommandResult apply_body(ClusterData& data, Index index, const RestoreHistory& command) {
    if (!data.topic_restores.contains(command.topic)) return rejected(Outcome::kNotFound);
    if (command.abandons) return apply_body(data, index, RemoveTopic{command.topic});
    TopicRecord& record = data.topic_records.at(data.topics.at(command.topic).name);
    if (missing_partitions(record) > 0) return rejected(Outcome::kWrongState);
    const auto fence = data.notes.find(kCleanupFenceNote);
    if (command.fence_version != (fence == data.notes.end() ? 0 : fence->second.version))
        return rejected(Outcome::kStaleVersion);
    std::vector<const HistorySlice*> fresh;
    Outcome checked = check_history(data, record, command, fresh);
    if (checked == Outcome::kApplied && !command.notes.empty())
        checked = apply_body(data, index, SetNotes{command.notes}).outcome;
    if (checked != Outcome::kApplied) return rejected(checked);

    CommandResult result{.topic = record.id};
    for (const HistorySlice* const slice : fresh) {
        prepend_slice(data, command, *slice);
        if (slice->topic != record.id) result.partitions.push_back(slice->topic);
    }
    result.partitions.push_back(record.id);
    settle_offsets(data, index, command.offsets);
    if (command.is_last) {
        data.topic_restores.erase(command.topic);
        record.partition_count = record.prepared_count;
        record.growth = {.request = record.growth.request};
    }
    return result;
}

}  // namespace walrus::cluster
