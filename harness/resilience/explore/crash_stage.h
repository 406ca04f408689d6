// The first stage of `explore`, which runs a crash point search in a child process.
#pragma once

#include <optional>
#include <string>

#include "harness/cli/prover.h"
#include "harness/resilience/crash_points/crash_search.h"

namespace walrus::harness {

struct CrashStage {
    const ResilienceScenario& scenario;
    const SystemSpec& system;
    const std::string& scenario_text;  // The scenario without its faults.
    const ExploreOptions& limits;
    const RunOptions& options;
    const Terminal& terminal;

    // Returns why the system or the chosen faults have no crash points, or "".
    std::string why_inapplicable() const;
    // Shows the progress, and writes the findings and the report.  With `leaves_time`, a search
    // without findings tries to leave half of the time to the random schedules.
    Result<CrashSearchResult> run(bool leaves_time) const;
};

}  // namespace walrus::harness
