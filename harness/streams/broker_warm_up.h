// Warms up brokers with the workload that will be measured.
//
// A JVM compiles only the code that runs, so a warm-up with another workload would leave Kafka cold
// in the paths for many partitions, compression and consumer groups.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "harness/workload/load.h"

namespace walrus::harness {

// Returns true if none of the last three rates is more than 5 % above the best one before them.
bool has_levelled_off(const std::vector<double>& rates);

// Runs the request's workload at the maximum rate until its throughput has levelled off, for at
// least a third of `limit_ns` and at most all of it.  Then deletes its topics, and returns a
// sentence for the report.
Result<std::string> warm_up_brokers(System& system, LoadRequest request, PacedClock& clock,
                                    std::uint64_t limit_ns);

}  // namespace walrus::harness
