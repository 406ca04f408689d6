// The report of one resilience scenario, as one self-contained page.
#pragma once

#include <string>

#include "harness/resilience/proof_bundle.h"

namespace walrus::harness {

// Returns the page.  It starts with the sentence of the worst system and each system's picture of
// its records.  One table of the checks and the details of each system follow.  The same result
// gives the same bytes.
std::string render_run_page(const ProofResult& result);

}  // namespace walrus::harness
