// GroupIndex: the partitions in which each consumer group has a committed offset.
//
// Offsets are stored with their partition (Topic::cursors).  This index lets an operation on one
// group avoid all other partitions.  It is derived data: no snapshot holds it, and no outcome of a
// command depends on it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/metadata.h"

namespace walrus::cluster {

// Used by one thread at a time.  The group "" is the shared cursor of the text protocol.
class GroupIndex {
public:
    struct Group {
        // In ascending order.  Includes deleted partitions until reclaim() has reached them.
        std::vector<TopicId> partitions = {};
        Index changed = 0;  // No later command has changed an offset of the group.
    };
    using Groups = std::map<std::string, Group, std::less<>>;

    const Groups& groups() const { return groups_; }
    // Returns the number of committed offsets in the partitions that exist.
    std::uint64_t offset_count() const { return offset_count_; }

    // Records that the command at `index` has created or changed an offset.
    void store(const std::string& group, TopicId partition, Index index, bool is_new);
    // Records that the command at `index` has deleted an offset.
    void erase(const std::string& group, TopicId partition, Index index);

    // Adds the offsets of a partition that was restored from the snapshot at `index`.
    void add_partition(const Topic& partition, Index index);
    // Takes over the offsets of a partition that is being deleted.  Unless they are few, they are
    // left to reclaim(), so that deleting a partition does not block the event loop.
    void remove_partition(Topic& partition);
    // Frees up to `max_offsets` offsets of deleted partitions.
    void reclaim(std::size_t max_offsets);

    // Two states with the same offsets are equal, however far each has reclaimed.
    bool operator==(const GroupIndex& /*other*/) const { return true; }

private:
    // Removes the partition from the group's entry, and the entry with its last partition.
    void unlink(Groups::iterator group, TopicId partition);

    Groups groups_;
    std::map<TopicId, decltype(Topic::cursors)> deleted_;
    std::uint64_t offset_count_ = 0;
};

}  // namespace walrus::cluster
