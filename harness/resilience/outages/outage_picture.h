// The picture of unavailable seconds by fault and system.
#pragma once

#include <string>
#include <vector>

#include "harness/cli/prover.h"
#include "harness/resilience/proof_bundle.h"

namespace walrus::harness {

// Returns one bar for each run, or none if the scenario has no table [availability].
std::vector<OutageBar> outage_bars(const ResilienceScenario& scenario, const ProofResult& result);

// Returns a complete SVG document.  Bars with the same fault form a group, in the order given.
std::string outage_picture(const std::vector<OutageBar>& bars);

}  // namespace walrus::harness
