// Warms up brokers and clients with the workloads that will be measured.
//
// A JVM compiles only the code that runs, and discards compiled code when a new client or a new
// topic takes another path through it.  Its throughput can stay level for many seconds meanwhile.
// So the warm-up rehearses each row from the creation of its topics to their deletion, and watches
// the compiler threads instead of the throughput.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "harness/streams/phase_monitor.h"
#include "harness/workload/load.h"

namespace walrus::harness {

// Runs the row's load on new topics, for a few seconds and then for as long as a JIT compiler is
// busy, but not much after `deadline_ns`.  Reads the topics back and deletes them.  Returns the
// compiler threads' share of the CPU time in the first seconds, in the brokers or in the clients,
// whichever is larger.
Result<double> rehearse_row(System& system, const Row& row, PacedClock& clock,
                            std::uint64_t deadline_ns, const LiveProgress& progress);

using Rehearsal = std::function<Result<double>(const Row& row, std::uint64_t deadline_ns)>;

// Rehearses the rows in turn until each has begun with idle compilers, or for `limit_ns`.  Returns
// a sentence for the report.  A row that fails is left to its measurement, which reports the error.
std::string warm_up_brokers(std::vector<Row> rows, const Rehearsal& rehearse, Clock& clock,
                            std::uint64_t limit_ns);

}  // namespace walrus::harness
