// How a CreateTopic command gives its partition a first offset, from cluster version 4 on.
#pragma once

#include <cstdint>

namespace walrus::cluster {

// The entry of TopicConfig::settings that carries the offset.  It is not stored with the partition.
inline constexpr const char* kStartOffsetSetting = "walrus.start.offset";
inline constexpr std::uint64_t kStartOffsetBound = std::uint64_t{1} << 60;

}  // namespace walrus::cluster
