#include "walrus/cluster/segments/health/space_rollover.h"

#include <algorithm>
#include <vector>

#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/cluster/metadata/remote_log.h"

namespace walrus::cluster {
namespace {

// A smaller segment with live records frees too little to be worth its metadata.
constexpr std::uint64_t kWorthSealingBytes = 256 << 10;

// Returns true if retention waits for the seal, because it never drops an open segment.
bool delays_retention(const Topic& partition, const Mark& end, bool is_blocked) {
    if (end.length == 0) return false;
    if (partition.log_start_offset() >= partition.last().base + end.length) return true;
    if (!is_blocked || end.bytes < kWorthSealingBytes) return false;
    const Retention& keep = partition.config.retention;
    const auto tiered = partition.config.settings.find(kRemoteStorageConfig);
    return keep.reclaim_read || (keep.max_bytes != 0 && end.bytes >= keep.max_bytes) ||
           (keep.max_records != 0 && end.length >= keep.max_records) ||
           (tiered != partition.config.settings.end() && tiered->second == "true");
}

// Returns true if the open segment of a coordinator log takes too much of a disk's reserve.  The
// log can delete only sealed segments.  Its batches are small, so their headers count.
bool strains_reserve(const Mark& end) {
    constexpr std::uint64_t kStoredBatchOverheadBytes = 128;
    return end.bytes + end.length * kStoredBatchOverheadBytes >= kWorthSealingBytes;
}

// Returns the leader of a segment with fewer roles on full disks, or kNobody if there is none.
NodeId leader_on_better_disks(const ClusterData& data, const Topic& partition,
                              const BrokerConditions& conditions) {
    const Segment& open = partition.last();
    const DiskReports& disks = conditions.disks;
    std::vector<NodeId> replicas;
    std::vector<NodeId> others;
    for (const auto& [id, node] : data.nodes) {
        if (node.state != NodeState::kLive || conditions.is_sick(id)) continue;
        if (open.has_replica(id) && !disks.is_full(id, partition.id)) replicas.push_back(id);
        if (!open.has_replica(id) && !is_pinned(partition.config) && !disks.has_full_disk(id) &&
            disks.find(id) != nullptr)
            others.push_back(id);
    }
    if (replicas.size() + others.size() < open.ack_quorum) return kNobody;
    if (!disks.is_full(open.leader.node, partition.id))
        return others.empty() ? kNobody : open.leader.node;
    // Equal disks fill up together, and the leaders should not gather on the last one.
    const auto is_about_to_fill = [&](NodeId id) {
        const DiskReport* const report = disks.find(id);
        return report == nullptr ? std::ranges::count(conditions.full, id) > 0
                                 : !report->accepts_leaders;
    };
    std::erase_if(replicas, is_about_to_fill);
    std::erase_if(others, is_about_to_fill);
    const std::vector<NodeId>& candidates = replicas.empty() ? others : replicas;
    return candidates.empty() ? kNobody : candidates[partition.id % candidates.size()];
}

}  // namespace

std::uint64_t max_segment_bytes(const DiskReport& disks, std::uint64_t min_stored_bytes) {
    constexpr std::uint64_t kRolloversPerDisk = 16;
    constexpr std::uint64_t kSmallSegmentsPerDisk = 16'384;  // It bounds the added metadata.
    const std::uint64_t capacity = disks.stored_bytes + disks.copy_headroom_bytes;
    const bool has_grown = disks.stored_bytes - min_stored_bytes >= capacity / kRolloversPerDisk;
    return std::max(kWorthSealingBytes,
                    capacity / (has_grown ? kSmallSegmentsPerDisk : kRolloversPerDisk));
}

NodeId leader_after_space_rollover(const ClusterData& data, const Topic& partition, const Mark& end,
                                   const BrokerConditions& conditions) {
    const DiskReports& disks = conditions.disks;
    if (!disks.is_any_low() || partition.is_companion() || !can_place(data, partition.config))
        return kNobody;
    const Segment& open = partition.last();
    bool is_low = false;
    bool is_full = false;
    for (const ReplicaId& replica : open.replicas) {
        is_low = is_low || disks.has_low_disk(replica.node);
        is_full = is_full || disks.is_full(replica.node, partition.id);
    }
    const NodeId better = is_full ? leader_on_better_disks(data, partition, conditions) : kNobody;
    if (better != kNobody) return better;
    if (is_coordinator_log(partition))
        return is_full && strains_reserve(end) ? open.leader.node : kNobody;
    // A partition that still takes records would roll over again and again.
    const bool is_blocked = disks.is_full(open.leader.node, partition.id) ||
                            disks.blocking_follower(data, partition) != kNobody;
    return is_low && delays_retention(partition, end, is_blocked) ? open.leader.node : kNobody;
}

}  // namespace walrus::cluster
