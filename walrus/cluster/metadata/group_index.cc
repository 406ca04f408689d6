#include "walrus/cluster/metadata/group_index.h"

#include <algorithm>
#include <utility>

namespace walrus::cluster {
namespace {

// A deleted partition with at most this many offsets is reclaimed by the deletion itself.
constexpr std::size_t kOffsetsReclaimedImmediately = 8;

void insert_in_order(std::vector<TopicId>& partitions, TopicId partition) {
    const bool is_last = partitions.empty() || partitions.back() < partition;
    partitions.insert(is_last ? partitions.end() : std::ranges::lower_bound(partitions, partition),
                      partition);
}

}  // namespace

void GroupIndex::store(const std::string& group, TopicId partition, Index index, bool is_new) {
    Group& entry = groups_[group];
    entry.changed = index;
    if (!is_new) return;
    insert_in_order(entry.partitions, partition);
    ++offset_count_;
}

void GroupIndex::erase(const std::string& group, TopicId partition, Index index) {
    const auto entry = groups_.find(group);
    if (entry == groups_.end()) return;
    entry->second.changed = index;
    --offset_count_;
    unlink(entry, partition);
}

// Both maps are sorted by group id, so the hint usually saves the search.
void GroupIndex::add_partition(const Topic& partition, Index index) {
    auto hint = groups_.begin();
    for (const auto& [group, cursor] : partition.cursors) {
        if (hint == groups_.end() || hint->first != group) hint = groups_.try_emplace(group).first;
        hint->second.changed = index;
        insert_in_order(hint->second.partitions, partition.id);
        ++hint;
    }
    offset_count_ += partition.cursors.size();
}

void GroupIndex::remove_partition(Topic& partition) {
    offset_count_ -= partition.cursors.size();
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
    if (partitions.empty()) groups_.erase(group);
}

}  // namespace walrus::cluster
