// Checks a finished Kafka workload by reading all its partitions back.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "harness/check/checker.h"
#include "harness/streams/load_generator.h"

namespace walrus::harness {

// What the clients of a load did and saw.
struct StreamEvidence {
    TopicSet topics;
    Journal journal;  // By producer.
    std::vector<ConsumedRange> consumed;
};

struct StreamVerdict {
    Verdict verdict;
    // Set if records are missing that retention or compaction was allowed to remove.  The verdict
    // then proves nothing, and this sentence says why.
    std::string unverifiable;
};

// Checks that every acknowledged record is stored once and intact, that each producer's records
// are in order within each partition, and that no consumer group went past a record without
// receiving it.  It takes one bit of memory per record.  `on_progress` may be empty; it gets the
// number of records read so far.
Result<StreamVerdict> check_streams(Streams& streams, std::uint64_t run_id,
                                    const StreamEvidence& evidence,
                                    const std::function<void(std::uint64_t)>& on_progress = {});

}  // namespace walrus::harness
