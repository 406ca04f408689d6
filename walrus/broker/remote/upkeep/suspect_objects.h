// The objects in which damage was found.  Checkpoints can still need such an object after the
// remote logs have replaced it, so the restore of a topic verifies it.
#pragma once

#include <set>

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::broker {

// This metadata entry has the ids of the latest such objects, separated by spaces.
inline constexpr const char* kSuspectObjectsNote = "cluster/object-store/suspects";

inline std::set<cluster::ObjectId> suspect_objects(const cluster::ClusterState& state) {
    std::set<cluster::ObjectId> ids;
    for (const std::string& word : split_words(state.note(kSuspectObjectsNote).text))
        ids.insert(leading_number(word));
    return ids;
}

}  // namespace walrus::broker
