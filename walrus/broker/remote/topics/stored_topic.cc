#include "walrus/broker/remote/topics/stored_topic.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "walrus/cluster/metadata/share_state.h"
#include "walrus/cluster/metadata/topics/partition_names.h"

namespace walrus::broker {
namespace {

class HistoryPlanner {
public:
    explicit HistoryPlanner(cluster::TopicId topic) : commands_{{.topic = topic}} {}

    // The newest extents come first, so that the remote log is valid after every command.
    void add_extents(const CheckpointPartition& stored, cluster::TopicId id) {
        constexpr std::size_t kExtentCostBytes = 80;
        constexpr std::size_t kSliceCostBytes = 512;  // Every broker announces a changed partition.
        bool is_first = true;
        for (auto [extent, object_bytes] : std::views::reverse(stored.extents)) {
            if (extent.end <= stored.start || stored.start == stored.end) break;
            const std::size_t slice_bytes =
                kSliceCostBytes + sizeof(records::AbortedRange) * stored.aborted.size();
            cluster::RestoreHistory& command =
                with_space(kExtentCostBytes + (is_first ? slice_bytes : 0));
            if (command.slices.empty() || command.slices.back().topic != id)
                command.slices.push_back(
                    {.topic = id, .start = stored.start, .compacted_end = stored.compacted_end});
            if (std::exchange(is_first, false)) command.slices.back().aborted = stored.aborted;
            extent.end = std::min(extent.end, stored.end);
            extent.is_stable = true;
            if (extent.origin == 0) extent.origin = stored.id;
            command.slices.back().extents.push_back(extent);
            command.object_bytes[extent.object] = object_bytes;
        }
    }

    void add_offsets(const CheckpointPartition& stored, cluster::TopicId id,
                     std::uint64_t wall_ms) {
        for (const auto& [group, cursor] : stored.cursors) {
            cluster::CursorCommit commit{.topic = id,
                                         .consumer = group,
                                         .offset = cursor.names_record()
                                                       ? std::min(cursor.offset, stored.end)
                                                       : cursor.offset,
                                         .note = cursor.note};
            commit.note.commit_time_ms = wall_ms;  // It must not expire before the members return.
            with_space(kEntryCostBytes + group.size() + cursor.note.metadata.size())
                .offsets.push_back(std::move(commit));
        }
    }

    void add_share_states(const std::map<std::string, std::string>& notes, cluster::TopicId stored,
                          cluster::TopicId id) {
        const std::string prefix = cluster::share_use_note(stored, "");
        for (auto use = notes.lower_bound(prefix);
             use != notes.end() && use->first.starts_with(prefix); ++use) {
            const std::string_view group = cluster::parse_share_use_note(use->first).second;
            const auto state = notes.find(cluster::share_state_note(group, stored));
            const auto named = notes.find(cluster::share_group_note(group));
            if (state == notes.end() || named == notes.end()) continue;
            cluster::RestoreHistory& command =
                with_space(3 * (kEntryCostBytes + group.size()) + state->second.size());
            if (share_groups_.emplace(group).second)
                command.notes.push_back({named->first, named->second, 0});
            command.notes.push_back({cluster::share_state_note(group, id), state->second});
            command.notes.push_back({cluster::share_use_note(id, group), use->second});
        }
    }

    std::deque<cluster::RestoreHistory> finish() && {
        for (cluster::RestoreHistory& command : commands_)
            for (cluster::HistorySlice& slice : command.slices) std::ranges::reverse(slice.extents);
        commands_.back().is_last = true;
        return std::move(commands_);
    }

private:
    static constexpr std::size_t kCommandBytes = 128 << 10;
    static constexpr std::size_t kEntryCostBytes = kCommandBytes / cluster::kMaxNotesPerCommand;

    // Returns the last command, or a new one if `bytes` would not fit.
    cluster::RestoreHistory& with_space(std::size_t bytes) {
        if (used_bytes_ > 0 && used_bytes_ + bytes > kCommandBytes) {
            commands_.push_back({.topic = commands_.front().topic});
            used_bytes_ = 0;
        }
        used_bytes_ += bytes;
        return commands_.back();
    }

    std::deque<cluster::RestoreHistory> commands_;
    std::set<std::string> share_groups_;  // A command creates each of them, unless it exists.
    std::size_t used_bytes_ = 0;
};

// Clients can create a deleted topic again, and the operator then usually wants the earlier one.
CheckpointId find_predecessor(objectstore::ObjectStore& store, std::vector<CheckpointId> older,
                              const CheckpointPartition& first) {
    constexpr std::uint64_t kSearchedBytes = 64 << 20;
    constexpr std::uint64_t kRequestCostBytes = 1 << 20;
    for (std::uint64_t bytes = 0; !older.empty() && bytes < kSearchedBytes; older.pop_back()) {
        const Result<StoredTopic> other = load_topic(store, older.back(), first.name);
        if (!other) break;
        if (!other->partitions.empty() && other->partitions.front().id != first.id)
            return older.back();
        bytes += kRequestCostBytes + other->read_bytes;
    }
    return 0;
}

}  // namespace

Result<StoredTopic> load_topic(objectstore::ObjectStore& store, CheckpointId id,
                               const std::string& name) {
    const Result<Manifest> manifest = read_manifest(store, id);
    if (!manifest) return manifest.error();
    StoredTopic stored{.checkpoint = id,
                       .checkpoint_ms = manifest->wall_ms,
                       .read_bytes = manifest->entries.size()};
    for (const CheckpointPart& part : manifest->parts) stored.read_bytes += part.size_bytes;
    std::map<std::int32_t, CheckpointPartition> found;
    std::map<std::string, std::string>
        notes;  // The states of share groups precede their partition.
    WALRUS_RETURN_IF_ERROR(for_each_entry(store, *manifest, [&](CheckpointEntry entry) {
        if (auto* const note = std::get_if<CheckpointNote>(&entry)) {
            if (note->name.starts_with("share-")) notes[note->name] = std::move(note->text);
            return;
        }
        auto& partition = std::get<CheckpointPartition>(entry);
        if (const auto parsed = cluster::parse_cluster_topic(partition.name);
            parsed && parsed->topic == name) {
            found.emplace(parsed->partition, std::move(partition));
            stored.share_notes.merge(notes);
        }
        notes.clear();
    }));
    stored.share_notes.merge(notes);  // The groups themselves follow the last partition.
    // The partitions after a gap are orphans of an earlier release.
    for (auto& [index, partition] : found)
        if (index == std::ssize(stored.partitions))
            stored.partitions.push_back(std::move(partition));
    return stored;
}

Result<StoredTopic> find_stored_topic(objectstore::ObjectStore& store,
                                      std::optional<CheckpointId> id, std::uint32_t generation,
                                      const KeptCheckpoints& kept, const std::string& name) {
    auto ids = list_checkpoints(store);
    if (!ids) return ids.error();
    std::erase_if(*ids, [&](CheckpointId each) {
        return cluster::generation_of(each) > generation || kept.has_expired(generation, each) ||
               each != id.value_or(each);
    });
    if (id && ids->empty())
        return Error{
            Errc::kNotFound,
            fmt::format(
                "there is no checkpoint {}; `walrus-cli checkpoints list` shows the existing ones",
                remote_name(*id))};
    while (!ids->empty()) {
        const CheckpointId next = ids->back();
        ids->pop_back();
        Result<StoredTopic> stored = load_topic(store, next, name);
        if (!stored && is_unusable(stored.error()))
            return Error{
                Errc::kInvalidArgument,
                fmt::format(
                    "checkpoint {} cannot be used: {}; choose another one with --checkpoint",
                    remote_name(next), stored.error().message)};
        if (stored && stored->partitions.empty()) continue;
        if (stored) stored->predecessor = find_predecessor(store, *ids, stored->partitions.front());
        return stored;
    }
    return Error{Errc::kNotFound,
                 fmt::format("{} the topic; `walrus-cli checkpoints list` shows the checkpoints",
                             id ? "checkpoint " + remote_name(*id) + " does not have"
                                : "no checkpoint has")};
}

std::deque<cluster::RestoreHistory> plan_history(const StoredTopic& stored,
                                                 const RestoreTarget& target) {
    HistoryPlanner planner(target.partitions.front());
    for (std::size_t index = 0; index < stored.partitions.size(); ++index) {
        const CheckpointPartition& partition = stored.partitions[index];
        const cluster::TopicId id = target.partitions.at(index);
        planner.add_extents(partition, id);
        if (!target.with_groups) continue;
        planner.add_offsets(partition, id, target.wall_ms);
        planner.add_share_states(stored.share_notes, partition.id, id);
    }
    return std::move(planner).finish();
}

}  // namespace walrus::broker
