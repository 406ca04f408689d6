// Cursors: one owner at a time; but for a group's, never backwards and never beyond what exists.
#include <algorithm>
#include <string>
#include <utility>

#include "walrus/cluster/metadata/apply/apply.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/cluster/metadata/mutants.h"

namespace walrus::cluster {
namespace {

bool is_registered(const ClusterData& data, const LeaderId& owner) {
    const auto node = data.nodes.find(owner.node);
    return node != data.nodes.end() && node->second.boot == owner.boot && node->second.serves();
}

Outcome commit_one(ClusterData& data, Index index, const CursorCommit& commit) {
    Topic* topic = find_topic(data, commit.topic);
    if (topic == nullptr) return Outcome::kNotFound;
    const auto found = topic->cursors.find(commit.consumer);
    if (found == topic->cursors.end()) return Outcome::kNotFound;
    Cursor& cursor = found->second;
    const bool blind = mutant_on(Mutant::kCursorWithoutCas);
    if (cursor.generation != commit.generation && !blind) return Outcome::kStaleEpoch;
    if (commit.note.metadata.size() > kMaxCommitMetadataBytes) return Outcome::kInvalid;
    // The same offset again is a harmless copy; an older one must not move it back.
    const bool bound = !commit.anywhere;
    if (bound && commit.offset < cursor.offset && !blind) return Outcome::kStaleVersion;
    if (bound && commit.offset > offset_limit(*topic)) return Outcome::kOutOfRange;
    data.group_index.store(commit.consumer, commit.topic, index, &cursor, commit.note);
    cursor.offset = commit.offset;
    cursor.note = commit.note;
    return Outcome::kApplied;
}

// Returns true if the group's offset in the partition is newer than what the proposer has seen.
// Changes without a guard follow the earlier changes of their own command, which the proposer knew.
bool has_newer_offset(const ClusterData& data, Index index, const GroupOffsetChanges& changes,
                      TopicId partition) {
    const auto topic = data.topics.find(partition);
    if (topic == data.topics.end()) return false;
    const auto cursor = topic->second.cursors.find(changes.group);
    if (cursor == topic->second.cursors.end()) return false;
    const Index generation = cursor->second.generation;
    return generation > changes.observed_index && (generation != index || !changes.guard.empty());
}

Outcome check_offset_changes(const ClusterData& data, Index index,
                             const GroupOffsetChanges& changes) {
    const auto is_too_large = [](const OffsetWrite& write) {
        return write.note.metadata.size() > kMaxCommitMetadataBytes;
    };
    if (changes.group.empty() || changes.group.size() > kMaxNameBytes ||
        std::ranges::any_of(changes.commits, is_too_large))
        return Outcome::kInvalid;
    // The only change that remains is the deletion of offsets that a coordinator log has stored.
    if (has_group_logs(data) && (changes.guard != kGroupLogsNote || !changes.commits.empty()))
        return Outcome::kStaleEpoch;
    const auto guard = data.notes.find(changes.guard);
    if (guard != data.notes.end() && guard->second.version > changes.observed_index)
        return Outcome::kStaleVersion;
    const auto is_newer = [&](TopicId id) { return has_newer_offset(data, index, changes, id); };
    const bool conflicts = std::ranges::any_of(changes.commits, is_newer, &OffsetWrite::topic) ||
                           std::ranges::any_of(changes.deletions, is_newer);
    return conflicts ? Outcome::kStaleVersion : Outcome::kApplied;
}

void apply_offset_changes(ClusterData& data, Index index, const GroupOffsetChanges& changes) {
    for (const OffsetWrite& write : changes.commits) {
        Topic* const topic = find_topic(data, write.topic);
        if (topic == nullptr) continue;
        const auto [entry, is_new] = topic->cursors.try_emplace(changes.group);
        Cursor& cursor = entry->second;
        data.group_index.store(changes.group, write.topic, index, is_new ? nullptr : &cursor,
                               write.note);
        // An assignment would keep the memory of longer metadata.
        Cursor next{.offset = write.offset,
                    .generation = index,
                    .note = write.note,
                    .expire_time_ms = write.expire_time_ms};
        std::string().swap(cursor.note.metadata);
        cursor = std::move(next);
    }
    for (const TopicId partition : changes.deletions) {
        Topic* const topic = find_topic(data, partition);
        if (topic == nullptr) continue;
        const auto found = topic->cursors.find(changes.group);
        if (found == topic->cursors.end()) continue;
        data.group_index.erase(changes.group, partition, index, found->second);
        topic->cursors.erase(found);
    }
}

}  // namespace

Offset offset_limit(const Topic& topic) {
    const Segment& last = topic.last();
    return last.state == SegmentState::kSealed ? last.end() : last.base + last.max_records;
}

CommandResult apply_body(ClusterData& data, Index index, const AcquireCursor& command) {
    if (command.consumer.size() > kMaxNameBytes ||
        command.note.metadata.size() > kMaxCommitMetadataBytes) {
        return rejected(Outcome::kInvalid);
    }
    Topic* topic = find_topic(data, command.topic);
    if (topic == nullptr) return rejected(Outcome::kNotFound);
    CommandResult result{.topic = topic->id};
    const auto reject = [&](Outcome outcome) {
        result.outcome = outcome;
        return result;
    };
    if (!is_registered(data, command.owner)) return reject(Outcome::kStaleNode);
    if (command.reset_to && !command.anywhere && *command.reset_to > offset_limit(*topic)) {
        return reject(Outcome::kOutOfRange);
    }
    const auto found = topic->cursors.find(command.consumer);
    const bool exists = found != topic->cursors.end();
    const Index generation = exists ? found->second.generation : 0;
    if (generation != command.expect_generation) return reject(Outcome::kStaleVersion);
    if (!exists && topic->cursors.size() >= kMaxCursorsPerTopic) return reject(Outcome::kLimit);

    Cursor cursor = exists ? found->second : Cursor{.offset = topic->log_start_offset()};
    if (command.reset_to) {
        cursor.offset = *command.reset_to;
        cursor.note = command.note;
    }
    cursor.generation = index;
    cursor.owner = command.owner;
    data.group_index.store(command.consumer, topic->id, index, exists ? &found->second : nullptr,
                           cursor.note);
    topic->cursors[command.consumer] = cursor;
    return result;
}

CommandResult apply_body(ClusterData& data, Index index, const CommitCursors& command) {
    if (command.commits.empty() || command.commits.size() > kMaxCommitsPerCommand) {
        return rejected(Outcome::kInvalid);
    }
    CommandResult result;
    for (const CursorCommit& commit : command.commits) {
        result.items.push_back(commit_one(data, index, commit));
    }
    return result;
}

CommandResult apply_body(ClusterData& data, Index index, const DeleteCursor& command) {
    Topic* topic = find_topic(data, command.topic);
    if (topic == nullptr) return rejected(Outcome::kNotFound);
    CommandResult result{.topic = topic->id};
    const auto found = topic->cursors.find(command.consumer);
    if (found == topic->cursors.end()) {
        result.outcome = Outcome::kNotFound;
    } else if (found->second.generation != command.expect_generation) {
        result.outcome = Outcome::kStaleVersion;
    } else {
        data.group_index.erase(command.consumer, topic->id, index, found->second);
        topic->cursors.erase(found);
    }
    return result;
}

CommandResult apply_body(ClusterData& data, Index index, const ChangeOffsets& command) {
    // An earlier release does not know this command.
    if (version_state(data).current < kClusterVersion3) return rejected(Outcome::kMalformed);
    if (command.groups.empty() || command.groups.size() > kMaxCommitsPerCommand)
        return rejected(Outcome::kInvalid);
    CommandResult result;
    for (const GroupOffsetChanges& changes : command.groups) {
        result.items.push_back(check_offset_changes(data, index, changes));
        if (result.items.back() == Outcome::kApplied) apply_offset_changes(data, index, changes);
    }
    return result;
}

void settle_offsets(ClusterData& data, Index index, const std::vector<CursorCommit>& commits) {
    if (commits.empty()) return;
    const bool records_index = version_state(data).current >= kClusterVersion3;
    for (const CursorCommit& commit : commits) {
        Topic* const topic = find_topic(data, commit.topic);
        if (topic == nullptr) continue;
        const auto [entry, is_new] = topic->cursors.try_emplace(commit.consumer);
        Cursor& cursor = entry->second;
        data.group_index.store(commit.consumer, commit.topic, index, is_new ? nullptr : &cursor,
                               commit.note);
        if (is_new || records_index) cursor.generation = index;
        cursor.offset = commit.offset;
        cursor.note = commit.note;
        cursor.expire_time_ms = 0;
    }
}

}  // namespace walrus::cluster
