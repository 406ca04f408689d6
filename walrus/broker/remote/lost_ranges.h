// The offsets that a recovery or an unclean seal has given up, and that the bucket may still have.
#pragma once

#include <algorithm>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::broker {

// Returns the end of the last such range that stable extents cover, or 0.  An extent that begins
// before it must not be forgotten, because that also drops all later extents.  The metadata cannot
// tell whether such a range has records.
inline Offset lost_ranges_end(const cluster::ClusterData& data, const cluster::Topic& partition) {
    const cluster::RemoteLog* const log = data.remote_log(partition.id);
    if (log == nullptr) return {};
    const Offset uploaded = log->stable_end();
    Offset end;
    const auto add = [&](const cluster::Topic& stored, Offset shift, Offset start) {
        for (const auto& [number, segment] : stored.segments) {
            const Offset from = std::max(start, shift + segment.base.value + segment.length);
            const Offset to = std::min(uploaded, shift + segment.end().value);
            if (segment.lost_records > 0 && from < to) end = std::max(end, to);
        }
    };
    add(partition, {}, std::max(partition.retained_start(), partition.compacted.end));
    if (const auto output = data.topics.find(partition.compacted.companion);
        output != data.topics.end())
        add(output->second, partition.compacted.base, partition.retained_start());
    return end;
}

}  // namespace walrus::broker
