#include "walrus/cluster/metadata/metadata.h"

#include <algorithm>
#include <set>

#include "walrus/cluster/metadata/topics/partition_config.h"

namespace walrus::cluster {

// With a topic record, a config that fits must still fit after a reassignment or with new defaults.
std::size_t settings_bytes(const TopicConfig& config) {
    const bool counts_all = !config.settings.contains(kDefaultsSetting);
    std::size_t size_bytes = 0;
    for (const auto& [name, value] : config.settings)
        if (counts_all || !(name.starts_with('/') || name == kReplicationFactorSetting))
            size_bytes += name.size() + value.size();
    return size_bytes;
}

const char* fault_of(const TopicConfig& config) {
    const std::set<NodeId> assigned(config.assigned.begin(), config.assigned.end());
    if (!assigned.empty() &&
        (assigned.size() != config.assigned.size() || assigned.size() != config.replication_factor))
        return "each copy must be assigned to another node";
    const std::uint32_t rf = config.replication_factor;
    if (rf == 0 || rf > kMaxReplicas) return "replication factor must be 1 to 16";
    if (config.ack_quorum == 0 || config.ack_quorum > rf) {
        return "ack quorum must be 1 to the replication factor";
    }
    if (config.min_ack == 0 || config.min_ack > config.ack_quorum) {
        return "min_ack must be 1 to the ack quorum";
    }
    constexpr std::uint64_t kMostRecords = std::uint64_t{1} << 40;
    if (config.limits.max_records == 0 || config.limits.max_records > kMostRecords) {
        return "max_records must be 1 to 2^40";
    }
    if (settings_bytes(config) > kMaxSettingsBytes) return "settings must have 4096 bytes at most";
    return nullptr;
}

const ReplicaId* Segment::replica(NodeId node) const {
    const auto found =
        std::ranges::find_if(replicas, [&](const ReplicaId& r) { return r.node == node; });
    return found == replicas.end() ? nullptr : &*found;
}

bool Segment::has_complete_replica(NodeId node) const {
    const ReplicaId* const found = replica(node);
    return found != nullptr && !found->is_incomplete() &&
           (failed_replicas >> (found - replicas.data()) & 1) == 0;
}

bool Segment::has_replica(NodeId node) const {
    return replica(node) != nullptr;
}

const Segment* Topic::segment(SegmentNumber number) const {
    const auto found = segments.find(number);
    return found == segments.end() ? nullptr : &found->second;
}

}  // namespace walrus::cluster
