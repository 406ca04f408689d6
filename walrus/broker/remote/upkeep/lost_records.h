// Tells whether the bucket has records that a recovery or an unclean seal has given up.
#pragma once

#include "walrus/cluster/metadata/remote_log.h"

namespace walrus::broker {

// `from` is one of the segment's lost offsets, and `end` is their end.  An extent that was uploaded
// after the loss has only a gap there, and reaches its end.
inline bool has_lost_records(const cluster::RemoteLog& log, const cluster::Segment& segment,
                             Offset from, Offset end, std::uint32_t generation) {
    const cluster::Extent* const extent = from < end ? log.find(from) : nullptr;
    return extent != nullptr && extent->is_stable &&
           (extent->end < end ||
            extent->object < cluster::make_object_id(generation, segment.version));
}

}  // namespace walrus::broker
