// The fault load-burst, which speeds up the schedule of the writers.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "harness/metrics/paced_clock.h"
#include "harness/resilience/history/history_writer.h"

namespace walrus::harness {

class Fault;

// Maps the writers' schedule at the usual rate to the schedule with bursts.  A writer that falls
// behind still owes every record of a burst, so the load stays an open loop.  Thread-safe.
class LoadPace {
public:
    // Offers `factor` times the usual rate from `now_ns` on.  Calls must be in the order of time.
    void set_factor(std::uint64_t now_ns, std::uint64_t factor);
    // Returns when the record is due that would be due at `usual_ns` without bursts.  A time in
    // the future can change with the next set_factor().
    std::uint64_t due_ns(std::uint64_t usual_ns) const;

private:
    struct Change {
        std::uint64_t at_ns = 0;
        std::uint64_t usual_ns = 0;  // How far the usual schedule had advanced by then.
        std::uint64_t factor = 1;
    };

    mutable std::mutex mutex_;
    std::vector<Change> changes_ = std::vector<Change>(1);
};

// If the burst saturates the host's CPUs, the fault marks the host as busy in `history`.  All
// arguments must outlive the fault.
std::unique_ptr<Fault> make_load_burst(std::uint64_t factor, LoadPace& pace, PacedClock& clock,
                                       HistoryWriter& history);

}  // namespace walrus::harness
