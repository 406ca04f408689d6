// Takes pairs: one row on two builds that run side by side and are loaded in turns.
//
//   base  ##       ## ##       ##
//   head     ## ##       ## ##         what the machine does for a while meets both
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "harness/gate/decision.h"
#include "harness/gate/gate_row.h"
#include "harness/gate/side.h"
#include "harness/runner/child_jobs.h"
#include "harness/runner/repetition.h"
#include "harness/runner/workspace.h"

namespace walrus::harness {

struct Half {
    Reading total = {};              // All work and all time of its turns.
    std::vector<double> turns = {};  // The main figure of each turn.
    Status status = {};              // What went wrong with it.

    // Adds a turn.  Returns false, and adds nothing, if the turn measured nothing.
    bool add(const Row& row, const Reading& turn);
};

struct PairPlan {
    bool head_first = false;
    std::uint64_t seed = 0;  // Of both halves.
    std::string label;       // Names directories and logs.
};

struct TakenPair {
    Half base;
    Half head;
    std::string disturbance = {};  // "" when nobody else used the machine.

    bool failed() const { return !base.status || !head.status; }
    // Returns the metric of both builds, or nothing if a build did not measure it.
    std::optional<PairedFigures> figures(const Row& row, GateMetric metric) const;
};

// Leaves nothing to write back.  It is not waited until the device is idle, as for figures that are
// quoted: on a busy machine that never comes, and either build may come next.
void write_back(const std::string& directory);

// Used by one thread.  The arguments outlive it.
class Meter {
public:
    Meter(const Registry& registry, const Workspace& workspace, const std::string& executable)
        : workspace_(workspace), jobs_(executable), taker_(registry, workspace, jobs_, {}) {}

    // Both builds in fresh processes and fresh directories.
    TakenPair take(const GateRow& row, const Build& base, const Build& head, const PairPlan& plan);

private:
    const Workspace& workspace_;
    const ChildJobs jobs_;
    RepetitionTaker taker_;
};

}  // namespace walrus::harness
