// Turns a fault injection scenario into a base to which other faults can be appended.
#pragma once

#include <string>

#include "harness/scenario/resilience.h"

namespace walrus::harness {

// Returns the text of a scenario that has the load of `task` and only the given system.  It has no
// faults, no time limits and no expected anomalies.  The overrides are applied, and its paths are
// absolute, so that the text works from any directory.
Result<std::string> scenario_without_faults(const ProofTask& task, const SystemSpec& system);

}  // namespace walrus::harness
