// The limit on the segment replicas of one broker.
//
// The limit is a setting, and bounds the memory and the time of a start.  Below cluster version 3,
// the topic table of a WAL also has to fit into a part of the WAL's ring and of one WAL file.  The
// limit is then below what fits.  The remainder is a reserve for writes that cannot be rejected:
// the fences of a failover, and the batches of other leaders.
#pragma once

#include <algorithm>
#include <cstdint>

namespace walrus::replica_store {

inline constexpr std::uint64_t kDefaultMaxSegmentReplicas = 2'000'000;

// Returns the number of replicas per durability class that a WAL without a topic catalog allows.
constexpr std::uint64_t max_replicas_without_catalog(std::uint64_t ring_size_bytes,
                                                     std::uint64_t file_size_bytes) {
    constexpr std::uint64_t kBytesPerReplica = 300;  // Three times its entry in the table.
    return std::min(ring_size_bytes, file_size_bytes) / kBytesPerReplica;
}

// The reason for which a new replica is needed.
enum class ReplicaOrigin : std::uint8_t {
    kOwnRequest,   // An append or a repair that this broker can reject.
    kOtherLeader,  // Another broker has accepted the batch already.
};

// How close a broker is to the limit, in its fullest durability class.
struct ReplicaUsage {
    std::uint64_t replicas = 0;
    // From this number on, the broker starts no replica for its own clients and accepts no repair.
    std::uint64_t limit = 0;
    bool is_limited_by_wal = false;  // The limit rises when the cluster reaches version 3.
};

}  // namespace walrus::replica_store
