// How the reserve of a full disk is divided (disk_budget.h).  Pure.
#pragma once

#include <algorithm>
#include <cstdint>

namespace walrus::replica_store {

// Returns the size of the metadata log's files.
constexpr std::uint64_t metadata_file_bytes(std::uint64_t file_bytes) {
    return std::min<std::uint64_t>(file_bytes, 16 << 20);
}

// Returns the floor of the reserve.  With at least this much available, a WAL can enter its next
// file and still leave one file to the rewrite.
constexpr std::uint64_t reserve_floor_bytes(std::uint64_t file_bytes) {
    return 2 * file_bytes;
}

// Coordinator logs are written without end, so they also leave a file to the metadata log.
constexpr std::uint64_t coordinator_floor_bytes(std::uint64_t file_bytes) {
    return reserve_floor_bytes(file_bytes) + metadata_file_bytes(file_bytes);
}

constexpr std::uint64_t bytes_above_floor(std::uint64_t available_bytes, std::uint64_t file_bytes) {
    return available_bytes - std::min(available_bytes, reserve_floor_bytes(file_bytes));
}

// These two return how much may be written since the disk became full before the records that a
// failover copies, or the output of compaction, are rejected.
constexpr std::uint64_t failover_share_bytes(std::uint64_t available_bytes,
                                             std::uint64_t file_bytes) {
    return std::max(file_bytes / 4 * 3, bytes_above_floor(available_bytes, file_bytes));
}
constexpr std::uint64_t compaction_share_bytes(std::uint64_t available_bytes,
                                               std::uint64_t file_bytes) {
    if (available_bytes < file_bytes) return 0;
    return std::max(file_bytes, bytes_above_floor(available_bytes, file_bytes)) / 2;
}

}  // namespace walrus::replica_store
