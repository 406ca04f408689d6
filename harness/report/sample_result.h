// Small results for tests: every figure is known, and nothing contradicts anything.
#pragma once

#include <cstdint>

#include "harness/report/result.h"

namespace walrus::harness {

// A repetition of one second with `records` appends of one record, latencies 100 us and up.
Repetition sample_repetition(std::uint32_t round, std::uint64_t records, std::uint64_t flushes);

// One row in class disk: "fast" makes twice the appends of "slow", the baseline; a flush each.
RunResult sample_result(std::uint32_t rounds = 3);

// A Kafka workload with 16 partitions and one group of two consumers, at 1,000 records/s, at 5,000
// records/s and at the maximum rate.  Records have 1,000 bytes.  "ours" reaches 9,000 records/s.
// With `compared`, the baseline "theirs" reaches 3,000 records/s, at half the latency while it
// keeps up.
RunResult sample_stream_result(std::uint32_t rounds, bool compared);

}  // namespace walrus::harness
