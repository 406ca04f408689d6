// Finds the first record of a partition at or after a time.
#pragma once

#include <cstdint>

#include "walrus/broker/broker.h"
#include "walrus/broker/partition/time_index.h"

namespace walrus::broker {

class ClusterPartition;
struct Core;

// Where to look: from the log's start up to the high watermark.
struct SearchRange {
    Offset from;
    Offset end;
};

struct TimeIndexes {
    TimeIndex& coarse;
    FineTimeIndexes& fine;
    std::uint64_t partition = 0;  // The key in `fine`.
};

// Reads the parts of the partition that the indexes cannot rule out, and adds them to the indexes.
// The search keeps the partition alive.  `core` and the indexes must outlive the search.
void search_time(Core& core, ClusterPartition& partition, TimeIndexes indexes, SearchRange range,
                 std::int64_t timestamp_ms, TimeCallback done);

}  // namespace walrus::broker
