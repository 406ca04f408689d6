#include "walrus/cluster/metadata/coordinator_logs.h"

#include <algorithm>

#include "walrus/base/crc32c.h"
#include "walrus/cluster/metadata/leader_rotation.h"
#include "walrus/cluster/metadata/removed_brokers.h"
#include "walrus/cluster/metadata/topics/partition_config.h"

namespace walrus::cluster {

std::uint32_t coordinator_log_number(std::string_view group) {
    return 1 + crc32c(as_bytes(group)) % kCoordinatorLogs;
}

std::string coordinator_log_name(std::uint32_t number) {
    return std::string(kCoordinatorLogPrefix) + std::to_string(number);
}

std::uint32_t coordinator_target_factor(std::uint32_t replication_factor) {
    return replication_factor > 3 ? 5 : 3;
}

std::optional<TopicConfig> coordinator_log_config(const ClusterData& data,
                                                  std::uint32_t target_factor) {
    constexpr std::uint64_t kSegmentBytes = 16 << 20;
    std::uint32_t members = 0;
    std::uint32_t live = 0;
    for (const auto& [id, node] : data.nodes) {
        if (node.state == NodeState::kRemoved || data.notes.contains(decommission_note(id)))
            continue;
        ++members;
        if (node.state == NodeState::kLive) ++live;
    }
    const std::uint32_t factor = std::min(target_factor, members);
    const std::uint32_t majority = factor / 2 + 1;
    // Nobody can change a log's config, so one of two brokers must continue when the other stops.
    const std::uint32_t min_ack = factor <= 2 ? 1 : majority;
    if (live < min_ack) return std::nullopt;
    return TopicConfig{.replication_factor = factor,
                       .ack_quorum = majority,
                       .min_ack = min_ack,
                       .durability = Durability::kDisk,
                       .limits = {.max_bytes = kSegmentBytes},
                       .settings = {{kDefaultRotationSetting, "off"},
                                    {kTargetFactorSetting, std::to_string(target_factor)}}};
}

bool has_unreplicated_coordinator_log(const ClusterData& data) {
    for (auto at = data.topic_ids.lower_bound(kCoordinatorLogPrefix);
         at != data.topic_ids.end() && at->first.starts_with(kCoordinatorLogPrefix); ++at)
        for (const auto& [number, segment] : data.topics.at(at->second).segments) {
            if (segment.state == SegmentState::kSealed && segment.length == 0) continue;
            const auto is_complete = [&](const ReplicaId& replica) {
                return segment.has_complete_replica(replica.node);
            };
            if (std::ranges::count_if(segment.replicas, is_complete) < 2) return true;
        }
    return false;
}

}  // namespace walrus::cluster
