// The topic config walrus.leader.rotation: which broker leads the segment after a full one.
#pragma once

#include <cstdint>
#include <string_view>

#include "walrus/cluster/metadata/metadata.h"

namespace walrus::cluster {

inline constexpr const char* kLeaderRotationConfig = "walrus.leader.rotation";
// The key of TopicConfig::settings that holds the default with which the topic was created.
inline constexpr const char* kDefaultRotationSetting = "/rotation";

enum class LeaderRotation : std::uint8_t {
    kCluster,   // The next broker of the cluster, which becomes a replica.
    kReplicas,  // The next of the partition's replicas.
    kOff,       // The same broker.
};

inline LeaderRotation leader_rotation(const TopicConfig& config) {
    // A partition has few settings, and find() would allocate memory for the key.
    std::string_view value;
    for (const auto& [name, text] : config.settings)
        if (name == kLeaderRotationConfig || (value.empty() && name == kDefaultRotationSetting))
            value = text;
    if (value == "replicas") return LeaderRotation::kReplicas;
    return value == "off" ? LeaderRotation::kOff : LeaderRotation::kCluster;
}

// Returns the segment on whose brokers the partition's older segments belong, or null if they may
// be on any broker.
inline const Segment* home_segment(const Topic& partition) {
    return leader_rotation(partition.config) == LeaderRotation::kCluster ? nullptr
                                                                         : &partition.last();
}

}  // namespace walrus::cluster
