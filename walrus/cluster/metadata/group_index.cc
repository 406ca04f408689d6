#include "walrus/cluster/metadata/group_index.h"

#include <algorithm>
#include <utility>

namespace walrus::cluster {
namespace {

// A deleted partition with at most this many offsets is reclaimed by the deletion itself.
constexpr std::size_t kOffsetsReclaimedImmediately = 8;
// The memory of an offset and of a group, beyond the group id and the client's metadata.
constexpr std::uint64_t kOffsetOverheadBytes = 192;
constexpr std::uint64_t kGroupOverheadBytes = 160;

void insert_in_order(std::vector<TopicId>& partitions, TopicId partition) {
    const bool is_last = partitions.empty() || partitions.back() < partition;
    partitions.insert(is_last ? partitions.end() : std::ranges::lower_bound(partitions, partition),
                      partition);
}

}  // namespace

std::uint64_t GroupIndex::offset_bytes(const std::string& group, const CommitNote& note) {
    return kOffsetOverheadBytes + group.size() + note.metadata.size();
}

GroupIndex::Groups::iterator GroupIndex::entry_of(const std::string& group) {
    const auto [entry, is_new] = groups_.try_emplace(group);
    if (is_new) size_bytes_ += kGroupOverheadBytes + group.size();
    return entry;
}

void GroupIndex::resize(TopicId partition, std::uint64_t before_bytes, std::uint64_t after_bytes) {
    if (before_bytes == after_bytes) return;
    partition_bytes_[partition] += after_bytes - before_bytes;
    size_bytes_ += after_bytes - before_bytes;
}

void GroupIndex::store(const std::string& group, TopicId partition, Index index,
                       const Cursor* before, const CommitNote& after) {
    Group& entry = entry_of(group)->second;
    entry.changed = index;
    resize(partition, before == nullptr ? 0 : offset_bytes(group, before->note),
           offset_bytes(group, after));
    if (before != nullptr) return;
    insert_in_order(entry.partitions, partition);
    ++offset_count_;
}

void GroupIndex::erase(const std::string& group, TopicId partition, Index index,
                       const Cursor& before) {
    const auto entry = groups_.find(group);
    if (entry == groups_.end()) return;
    entry->second.changed = index;
    --offset_count_;
    resize(partition, offset_bytes(group, before.note), 0);
    unlink(entry, partition);
}

// Both maps are sorted by group id, so the hint usually saves the search.
void GroupIndex::add_partition(const Topic& partition, Index index) {
    auto hint = groups_.begin();
    std::uint64_t size_bytes = 0;
    for (const auto& [group, cursor] : partition.cursors) {
        if (hint == groups_.end() || hint->first != group) hint = entry_of(group);
        size_bytes += offset_bytes(group, cursor.note);
        hint->second.changed = index;
        insert_in_order(hint->second.partitions, partition.id);
        ++hint;
    }
    offset_count_ += partition.cursors.size();
    resize(partition.id, 0, size_bytes);
}

void GroupIndex::remove_partition(Topic& partition) {
    offset_count_ -= partition.cursors.size();
    if (const auto counted = partition_bytes_.extract(partition.id))
        size_bytes_ -= counted.mapped();
    if (partition.cursors.size() > kOffsetsReclaimedImmediately) {
        deleted_.emplace(partition.id, std::exchange(partition.cursors, {}));
        return;
    }
    for (const auto& [group, cursor] : partition.cursors) unlink(groups_.find(group), partition.id);
}

void GroupIndex::reclaim(std::size_t max_offsets) {
    for (; max_offsets > 0 && !deleted_.empty(); --max_offsets) {
        auto& [partition, cursors] = *deleted_.rbegin();
        unlink(groups_.find(cursors.begin()->first), partition);
        cursors.erase(cursors.begin());
        if (cursors.empty()) deleted_.erase(std::prev(deleted_.end()));
    }
}

void GroupIndex::unlink(Groups::iterator group, TopicId partition) {
    if (group == groups_.end()) return;
    std::vector<TopicId>& partitions = group->second.partitions;
    const auto found = std::ranges::lower_bound(partitions, partition);
    if (found != partitions.end() && *found == partition) partitions.erase(found);
    if (!partitions.empty()) return;
    size_bytes_ -= kGroupOverheadBytes + group->first.size();
    groups_.erase(group);
}

}  // namespace walrus::cluster
