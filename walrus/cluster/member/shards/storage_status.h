// StorageStatus: the condition and the counters of one shard's storage, or their sum.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "walrus/cluster/member/segment_host.h"

namespace walrus::member {

// The worst disk status of some shards, and the sum of their rollovers for replicas.
struct ShardHealth {
    cluster::DiskStatus disk = {};
    std::uint64_t replica_rollovers = 0;
    std::string slowest_directory = {};
};

struct StorageStatus {
    Status space = {};
    replica_store::ReplicaUsage usage = {};  // A sum has that of the fullest store.
    // Holds SegmentHost::check_capacity() for each durability class.  It is not summed.
    std::array<Status, 3> capacity = {};
    std::size_t corrupt_replicas = 0;
    cluster::RepairStats repair = {};
    std::vector<std::pair<std::string, wal::Stats>> wals = {};  // By durability class.
    std::size_t wal_count = 0;
    std::uint64_t cold_reads = 0;
    ShardHealth health = {};  // It is not summed.

    void add(const StorageStatus& other);
};

ShardHealth health_of(const SegmentHost& segments);
StorageStatus status_of(const SegmentHost& segments);

}  // namespace walrus::member
