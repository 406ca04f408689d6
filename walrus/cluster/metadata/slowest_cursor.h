// The position up to which walrus.reclaim.read may delete a partition's records.
#pragma once

#include <algorithm>
#include <optional>

#include "walrus/cluster/metadata/metadata.h"

namespace walrus::cluster {

// Returns the lowest of the committed offsets and `share_start`, or nothing if there is none.  A
// cursor at no record may begin anywhere again.
inline std::optional<Offset> slowest_cursor(const Topic& topic, std::optional<Offset> share_start) {
    if (topic.cursors.empty()) return share_start;
    Offset slowest = share_start.value_or(Offset{~std::uint64_t{0}});
    for (const auto& [consumer, cursor] : topic.cursors)
        slowest = std::min(slowest, cursor.names_record() ? cursor.offset : Offset{});
    return slowest;
}

}  // namespace walrus::cluster
