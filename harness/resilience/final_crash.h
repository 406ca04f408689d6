// Crashes all nodes after the final reads, so that the next reads must come from their disks.
#pragma once

#include <vector>

#include "harness/resilience/node_health.h"
#include "harness/resilience/prove.h"

namespace walrus::harness {

// What the last steps of a run work with.  Everything must outlive its users.
struct EndingContext {
    System& system;
    const ProveRequest& request;
    PacedClock& clock;
    HistoryWriter& history;
    NodeHealth& health;
};

struct FinalCrashOutcome {
    bool has_crashed = false;
    bool can_serve = true;                        // False if too few nodes came back.
    std::vector<PowerCutRecord> power_cuts = {};  // They are not in the history yet.
};

struct RunSoFar {
    bool is_readable = false;  // The final reads reached the end of every partition.
    std::uint64_t acknowledged = 0;
    std::uint32_t faults = 0;
};

// Crashes and restarts the running nodes, unless the system has already failed.  The history gets
// the kind of the crash, any failed restart, and a note if the run needs a power cut and has none.
// The crash is not among its faults, so it changes
// no recovery time or availability.  Call this on the thread that opened the system.
FinalCrashOutcome run_final_crash(const EndingContext& context, const RunSoFar& run);

}  // namespace walrus::harness
