#include "walrus/cluster/metadata/remote_log.h"

#include <iterator>

namespace walrus::cluster {

Offset RemoteLog::stable_end() const {
    for (auto at = extents.rbegin(); at != extents.rend(); ++at)
        if (at->second.is_stable) return at->second.end;
    return extents.begin()->second.base;
}

const Extent* RemoteLog::find(Offset offset) const {
    const auto after = extents.upper_bound(offset.value);
    if (after == extents.begin() || offset >= end()) return nullptr;
    return &std::prev(after)->second;
}

bool has_remote_storage(const TopicConfig& config) {
    const auto found = config.settings.find(kRemoteStorageConfig);
    return found != config.settings.end() && found->second == "true";
}

}  // namespace walrus::cluster
