// Chooses the crash that ends a run.  Pure.
#pragma once

#include <string>

#include "harness/scenario/resilience.h"

namespace walrus::harness {

struct FinalCrashPlan {
    FinalCrashKind kind = FinalCrashKind::kNone;  // Never kAuto.
    std::string limitation = {};  // Why the crash is no power cut, or why there is none.
};

// Returns the strongest crash that the system's durability class must survive, and that the
// scenario permits.  A power cut needs FUSE from the start of the run, which must not distort a
// measurement.
FinalCrashPlan plan_final_crash(const ResilienceScenario& scenario, const SystemSpec& system);

// Returns the scenario's disk model if one of its faults cuts the power.  Returns ext4 otherwise,
// so that the final crash alone never accuses a system that is safe on that file system.
DiskModel disk_model_of(const ResilienceScenario& scenario);

}  // namespace walrus::harness
