#include "walrus/cluster/metadata/metadata_size.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/note_budget.h"

namespace walrus::cluster {
namespace {

constexpr std::string_view kMemoryEntries = "cluster/memory/";
// A partition's config and open segment, and what a broker with a replica keeps for them.
constexpr std::uint64_t kPartitionMemoryBytes = 8 << 10;

std::uint64_t entry_memory_bytes(std::string_view name, std::string_view text) {
    return text.empty() ? 0 : kEntryOverheadBytes + name.size() + text.size();
}

}  // namespace

std::uint64_t metadata_bytes(const ClusterData& data) {
    return (data.topics.size() + data.reserved_partitions) * kPartitionMemoryBytes +
           data.group_index.size_bytes() + data.notes_bytes +
           data.notes.size() * kEntryOverheadBytes;
}

std::uint64_t metadata_limit_bytes(const ClusterData& data) {
    std::uint64_t lowest = UINT64_MAX;
    for (auto at = data.notes.lower_bound(kMemoryEntries);
         at != data.notes.end() && at->first.starts_with(kMemoryEntries); ++at) {
        const auto node = data.nodes.find(
            leading_number(std::string_view(at->first).substr(kMemoryEntries.size())));
        if (node != data.nodes.end() && node->second.state != NodeState::kRemoved)
            lowest = std::min(lowest, leading_number(at->second.text));
    }
    return lowest;
}

std::optional<SetNotes> announce_metadata_limit(const ClusterState& state, NodeId node,
                                                std::uint64_t limit_bytes) {
    const Note note{std::string(kMemoryEntries) + std::to_string(node),
                    limit_bytes == UINT64_MAX ? "" : std::to_string(limit_bytes)};
    if (!state.has(Feature::kMetadataLimit) || state.note(note.name).text == note.text)
        return std::nullopt;
    return SetNotes{{note}};
}

MetadataGrowth growth_of_partitions(std::uint64_t count) {
    return {count * kPartitionMemoryBytes};
}

MetadataGrowth growth_of_offsets(const ClusterData& data, const std::string& group,
                                 const std::vector<OffsetWrite>& commits) {
    std::uint64_t added = 0;
    std::uint64_t freed = 0;
    for (const OffsetWrite& write : commits) {
        const auto partition = data.topics.find(write.topic);
        if (partition == data.topics.end()) continue;
        added += GroupIndex::offset_bytes(group, write.note);
        const auto& cursors = partition->second.cursors;
        if (const auto stored = cursors.find(group); stored != cursors.end())
            freed += GroupIndex::offset_bytes(group, stored->second.note);
    }
    return {added - std::min(added, freed), data.group_index.groups().contains(group)};
}

MetadataGrowth growth_of_entries(const ClusterData& data, const std::vector<Note>& changes) {
    std::uint64_t added = 0;
    std::uint64_t freed = 0;
    for (const Note& change : changes) {
        if (note_kind(change.name) == NoteKind::kCluster) continue;
        added += entry_memory_bytes(change.name, change.text);
        if (const auto stored = data.notes.find(change.name); stored != data.notes.end())
            freed += entry_memory_bytes(change.name, stored->second.text);
    }
    return {added - std::min(added, freed), freed > 0,
            std::ranges::any_of(changes, [](const Note& change) {
                return note_kind(change.name) == NoteKind::kTransactions;
            })};
}

Status check_growth_fits(const ClusterData& data, const MetadataGrowth& growth) {
    if (growth.size_bytes == 0) return {};
    const std::uint64_t limit_bytes = metadata_limit_bytes(data);
    const std::uint64_t used_bytes = metadata_bytes(data);
    const std::uint64_t total_bytes = used_bytes + growth.size_bytes;
    const std::uint64_t excess_bytes = total_bytes - std::min(total_bytes, limit_bytes);
    const std::uint64_t reserve_bytes = limit_bytes / (growth.is_transaction ? 4 : 8);
    if (excess_bytes <= (growth.is_update ? reserve_bytes : 0)) return {};
    return Error{Errc::kResourceExhausted,
                 fmt::format("the cluster's metadata takes {} bytes of memory, the change needs {} "
                             "more, and the limit is {}; delete consumer groups or topics, or give "
                             "the brokers more memory (max_metadata_bytes)",
                             used_bytes, growth.size_bytes, limit_bytes)};
}

}  // namespace walrus::cluster
