// One side of a pair: a build that was started for it, in a fresh process and a fresh directory,
// and is loaded whenever it is its turn.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "harness/gate/gate_row.h"
#include "harness/gate/reading.h"
#include "harness/runner/child_jobs.h"
#include "harness/runner/repetition.h"
#include "harness/runner/workspace.h"

namespace walrus::harness {

inline constexpr const char* kNothingMeasured = "nothing was measured";

// Used by one thread.  Its end is that of its processes and its data.
class Side {
public:
    virtual ~Side() = default;

    // Offers load for `duration_ns`, and measures until the build has completed all of it.
    virtual Result<Reading> turn(std::uint64_t duration_ns) = 0;
};

struct SidePlan {
    const GateRow& row;
    const Build& build;
    std::uint64_t seed = 0;
    std::string label;  // Names directory and logs.
};

// What sides are made with; outlives them.
struct SideTools {
    const Workspace& workspace;
    const ChildJobs& jobs;
    RepetitionTaker& taker;
};

// A side that can rest between turns runs when this returns.
Result<std::unique_ptr<Side>> start_side(const SidePlan& plan, const SideTools& tools);

}  // namespace walrus::harness
