// Finds the first record of a partition at or after a time.
#pragma once

#include <cstdint>

#include "walrus/broker/broker.h"
#include "walrus/broker/partition/time_index.h"

namespace walrus::broker {

// Where to look: from the log's start up to the high watermark.
struct SearchRange {
    Offset from;
    Offset end;
};

// Reads the partition through its fetch(), a little at a time, where `index` does not know better,
// and adds what it learns: whoever asks again goes on from there.  Both outlive the search.
void search_time(Partition& partition, TimeIndex& index, SearchRange range,
                 std::int64_t timestamp_ms, TimeCallback done);

}  // namespace walrus::broker
