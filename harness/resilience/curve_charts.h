// The charts of a sampled run: one for each curve, with the faults marked.
#pragma once

#include <string>

#include "harness/resilience/proof_bundle.h"

namespace walrus::harness {

// Returns a heading and one figure for each curve, or "" if the run has no curves.
std::string curve_figures(const ProofRun& run);

}  // namespace walrus::harness
