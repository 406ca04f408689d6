// The metadata entry that lists the missing and corrupt extents (spec/object_storage.md).
#pragma once

#include <string>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

inline constexpr const char* kDamageNote = "cluster/object-store/damaged";

inline std::string damage_line(TopicId partition, const Extent& extent) {
    return " " + std::to_string(partition) + " " + std::to_string(extent.base.value) + " " +
           std::to_string(extent.object) + "\n";
}

inline bool is_listed_as_damaged(const ClusterData& data, TopicId partition, const Extent& extent) {
    const auto found = data.notes.find(kDamageNote);
    return found != data.notes.end() &&
           found->second.text.find(damage_line(partition, extent)) != std::string::npos;
}

}  // namespace walrus::cluster
