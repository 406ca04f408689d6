// Sparse segments, from cluster version 5 on.
//
// Segment::max_records bounds the offsets of a segment.  A topic that accepts gaps can have far
// more offsets than records, so its segments get a wide bound, and the leader counts the records.
#pragma once

#include <cstdint>

#include "walrus/cluster/metadata/topics/partition_config.h"

namespace walrus::cluster {

inline constexpr std::uint64_t kSparseSegmentOffsets = std::uint64_t{1} << 32;

inline bool needs_sparse_segments(const TopicConfig& config) {
    return stored_value(config, "walrus.accept.gaps") == "true" &&
           config.limits.max_records < kSparseSegmentOffsets;
}

}  // namespace walrus::cluster
