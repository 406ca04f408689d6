// BrokerWatch: measures what the brokers spend during one step.
#pragma once

#include <deque>
#include <map>
#include <thread>
#include <vector>

#include "harness/driver/nodes.h"
#include "harness/driver/steps.h"
#include "harness/metrics/paced_clock.h"
#include "harness/metrics/process_cost.h"
#include "harness/workload/figures.h"

namespace walrus::harness {

// Used by the thread that uses the system.  A process that starts meanwhile counts from its start,
// and one that ends does not count.
class BrokerWatch {
public:
    BrokerWatch(System& system, PacedClock& clock);

    // Pings the broker every few milliseconds until finish(), to find its longest stall.
    Status probe(const NodeFacts& broker, const RequestClient& client);
    // These two bound the measurement of CPU time.  Reading the other costs of many brokers takes
    // long on a busy host, and their CPU time meanwhile does not belong to the step.
    void start_cpu_clocks();
    void stop_cpu_clocks();
    // Adds the costs since the construction to `step`, and returns their sum over the brokers.  The
    // CPU clocks must have been stopped.
    BrokerCost finish(StepFigures& step);

private:
    struct Usage {
        ProcessTotals totals;
        std::uint64_t cpu_ns = 0;  // It is more precise than that of the totals.
        std::uint64_t used_cpu_ns = 0;
    };

    System& system_;
    PacedClock& clock_;
    std::map<pid_t, Usage> before_;
    std::deque<std::uint64_t> stalls_ns_;  // Each probe writes one.
    std::vector<std::jthread> probes_;
};

}  // namespace walrus::harness
