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
    // Returns the estimated memory of those offsets and of their groups.
    std::uint64_t size_bytes() const { return size_bytes_; }
    // Returns the estimated memory of one committed offset.
    static std::uint64_t offset_bytes(const std::string& group, const CommitNote& note);

    // Records that the command at `index` creates or changes an offset.  `before` is null for a new
    // offset.
    void store(const std::string& group, TopicId partition, Index index, const Cursor* before,
               const CommitNote& after);
    // Records that the command at `index` deletes an offset.
    void erase(const std::string& group, TopicId partition, Index index, const Cursor& before);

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
    // Returns the group's entry, which is created if necessary.
    Groups::iterator entry_of(const std::string& group);
    // Counts a change of the memory of the partition's offsets.
    void resize(TopicId partition, std::uint64_t before_bytes, std::uint64_t after_bytes);
    // Removes the partition from the group's entry, and the entry with its last partition.
    void unlink(Groups::iterator group, TopicId partition);

    Groups groups_;
    std::map<TopicId, decltype(Topic::cursors)> deleted_;
    std::uint64_t offset_count_ = 0;
    std::map<TopicId, std::uint64_t> partition_bytes_;  // The sum of offset_bytes() in each.
    std::uint64_t size_bytes_ = 0;
};

}  // namespace walrus::cluster
