// What one node knows about the leaders of its cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace walrus::harness {

struct PartitionLeader {
    std::int64_t leader = -1;  // The broker's id, or -1 if the partition has no leader.
    // The leader epoch or the number of the newest segment.  Of two views, the one with the higher
    // version is newer.  It is -1 if the node does not know the partition.
    std::int64_t version = -1;

    bool operator==(const PartitionLeader&) const = default;
};

struct LeadershipView {
    std::int64_t broker = -1;                            // The node's own broker id.
    std::vector<PartitionLeader> partitions = {};        // All partitions of the load, by number.
    bool has_segments = false;                           // The versions are segment numbers.
    std::optional<std::uint64_t> controller_epoch = {};  // The Raft term of the metadata log.
    std::uint32_t replication = 0;                       // The topics' replication factor.

    bool operator==(const LeadershipView&) const = default;
};

}  // namespace walrus::harness
