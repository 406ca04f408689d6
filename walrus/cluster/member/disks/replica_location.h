// What a broker reports about its data directories.  They are numbered as in MemberOptions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace walrus::member {

// The part of a partition's replicas that is not in the target directory of its move yet.
struct MoveBacklog {
    std::uint64_t size_bytes = 0;
    std::uint64_t records = 0;
};

struct ReplicaLocation {
    std::optional<std::uint32_t> directory = 0;  // It is empty if that directory is offline.
    std::optional<std::uint32_t> target = {};    // The replicas are moving there.
    std::optional<MoveBacklog> backlog = {};     // It is empty until the move has begun.
};

struct DirectoryStatus {
    std::vector<std::uint32_t> offline = {};
    std::size_t moving_partitions = 0;
};

}  // namespace walrus::member
