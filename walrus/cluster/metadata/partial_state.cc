#include "walrus/cluster/metadata/partial_state.h"

#include <iterator>

#include "walrus/cluster/metadata/entry_classes.h"
#include "walrus/cluster/metadata/racks.h"
#include "walrus/cluster/metadata/segment_list.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::cluster {
namespace {

// These notes can number millions.  The shards read those of transactions from the main shard.
bool is_needed_by_shards(std::string_view note) {
    return class_of_entry(note).has(EntryClass::kInShards);
}

PartitionUpdate without_segments(const Topic& partition) {
    return {.id = partition.id,
            .partition = Topic{.id = partition.id,
                               .name = partition.name,
                               .config = partition.config,
                               .version = partition.version,
                               .trimmed = partition.trimmed,
                               .compacted = partition.compacted,
                               .has_remote_history = partition.has_remote_history,
                               .deferred_trim = partition.deferred_trim,
                               .deferring_pin = partition.deferring_pin,
                               .producer_state = partition.producer_state},
            .first_segment = partition.first().number,
            .segment_count = partition.segments.size()};
}

SegmentNumber second_last_number(const Topic& partition) {
    return std::prev(partition.segments.end(), partition.segments.size() > 1 ? 2 : 1)->first;
}

PartitionUpdate partition_update(const ClusterState& state, TopicId id, SegmentNumber named) {
    const Topic* const partition = state.topic(id);
    if (partition == nullptr) return {.id = id};
    PartitionUpdate update = without_segments(*partition);
    for (const SegmentNumber number :
         {named, second_last_number(*partition), partition->last().number}) {
        if (const Segment* const segment = partition->segment(number))
            update.partition->segments.try_emplace(number, *segment);
    }
    return update;
}

void merge_partition(Topic& known, Topic changed, const PartitionUpdate& update) {
    auto segments = std::move(known.segments);
    segments.erase(segments.begin(), segments.lower_bound(update.first_segment));
    const SegmentNumber last = changed.last().number;
    if (changed.segments.size() > 1)
        segments.erase(segments.upper_bound(second_last_number(changed)),
                       segments.lower_bound(last));
    for (auto& [number, segment] : changed.segments)
        segments.insert_or_assign(number, std::move(segment));
    // DropSegments also removes the empty segments in the middle.
    if (segments.size() > update.segment_count)
        segments.erase_if(
            [&](const auto& entry) { return entry.first != last && has_no_offsets(entry.second); });
    WALRUS_ASSERT(segments.size() == update.segment_count);
    known = std::move(changed);
    known.segments = std::move(segments);
}

}  // namespace

StateUpdate empty_update(const ClusterState& state) {
    return {.applied_index = state.applied_index(), .next_topic = state.data().next_topic};
}

StateUpdate initial_update(const ClusterState& state) {
    StateUpdate update = empty_update(state);
    update.nodes = state.data().nodes;
    for (const auto& [name, note] : state.data().notes)
        if (is_needed_by_shards(name)) update.notes.emplace_back(name, note);
    return update;
}

PartitionUpdate whole_partition(const Topic& partition) {
    PartitionUpdate update = without_segments(partition);
    update.partition->segments = partition.segments;
    return update;
}

std::vector<PartitionUpdate> changed_partitions(const ClusterState& state,
                                                const CommandBody& command,
                                                const CommandResult& result) {
    std::vector<PartitionUpdate> updates;
    if (const auto* const trim = std::get_if<TrimTopics>(&command)) {
        for (const TopicTrim& each : trim->trims)
            updates.push_back(partition_update(state, each.topic, 0));
    }
    if (result.topic == 0) return updates;
    const Topic* const partition = state.topic(result.topic);
    const Topic* const output =
        partition == nullptr ? nullptr : state.topic(partition->compacted.companion);
    if (output != nullptr && output->version == result.index)
        updates.push_back(partition_update(state, output->id, 0));
    updates.push_back(partition_update(state, result.topic, result.segment));
    return updates;
}

std::vector<std::pair<std::string, KeptNote>> changed_notes(const ClusterState& state,
                                                            const CommandBody& command) {
    std::vector<std::pair<std::string, KeptNote>> notes;
    const auto collect = [&](const auto& body) {
        if constexpr (requires { body.notes; }) {
            for (const Note& note : body.notes)
                if (is_needed_by_shards(note.name))
                    notes.emplace_back(note.name, state.note(note.name));
        }
    };
    std::visit(collect, command);
    return notes;
}

// Compaction output is named "PREFIX/PARTITION@INDEX".
const Topic* compacted_partition(const ClusterState& state, const Topic& output) {
    const std::string_view name = std::string_view(output.name).substr(kCompanionPrefix.size());
    return state.find_topic(name.substr(0, name.rfind('@')));
}

void ClusterState::apply_update(StateUpdate update) {
    data_.applied_index = update.applied_index;
    data_.next_topic = update.next_topic;
    if (update.nodes) data_.nodes = *std::move(update.nodes);
    bool may_change_version = false;
    for (auto& [name, note] : update.notes) {
        may_change_version = may_change_version || name.starts_with("cluster/");
        index_rack(data_, name, note.text);
        if (note.text.empty())
            data_.notes.erase(name);
        else
            data_.notes.insert_or_assign(std::move(name), std::move(note));
    }
    if (may_change_version) cluster_version_ = version_state(data_).current;
    for (PartitionUpdate& each : update.partitions) {
        const auto known = data_.topics.find(each.id);
        if (known == data_.topics.end()) {
            if (!each.partition) continue;
            WALRUS_ASSERT(each.partition->segments.size() == each.segment_count);
            data_.topic_ids.emplace(each.partition->name, each.id);
            data_.topics.emplace(each.id, *std::move(each.partition));
        } else if (each.partition) {
            merge_partition(known->second, *std::move(each.partition), each);
        } else {
            topic_cache_.forget(each.id);
            data_.topic_ids.erase(known->second.name);
            data_.topics.erase(known);
        }
    }
}

}  // namespace walrus::cluster
