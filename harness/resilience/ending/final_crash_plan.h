// Chooses the crash that ends a run.  Pure.
#pragma once

#include <string>
#include <utility>

#include "harness/scenario/resilience.h"

namespace walrus::harness {

struct FinalCrashPlan {
    FinalCrashKind kind = FinalCrashKind::kNone;  // Never kAuto.
    std::string limitation = {};  // Why the crash is no power cut, or why there is none.
    // The system claims to sync, and no fault of the scenario checks that.  The run then passes
    // only with a final power cut.
    bool needs_power_cut = false;
    std::string remedy = {};  // What the user can do to get a power cut, if there is a way.

    // Returns this plan with a weaker crash.
    FinalCrashPlan reduced_to(FinalCrashKind weaker, std::string why, std::string fix = "") const {
        return {weaker, std::move(why), needs_power_cut, std::move(fix)};
    }
};

// Returns the strongest crash that the system's durability class must survive, and that the
// scenario permits.
FinalCrashPlan plan_final_crash(const ResilienceScenario& scenario, const SystemSpec& system);

// Returns the same for nodes on other hosts, which cannot have a simulated power cut.
FinalCrashPlan plan_final_crash_on_hosts(const ResilienceScenario& scenario,
                                         const SystemSpec& system);

// Returns why a run that ends with this crash cannot pass and what to do, or "" if it can pass.
std::string why_syncs_are_unproven(const FinalCrashPlan& plan);

// Returns the scenario's disk model if one of its faults cuts the power.  Returns ext4 otherwise,
// so that the final crash alone never accuses a system that is safe on that file system.
DiskModel disk_model_of(const ResilienceScenario& scenario);

}  // namespace walrus::harness
