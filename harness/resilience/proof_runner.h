// Runs a resilience scenario: each of its systems once, in a child process that owns the servers,
// the clients and the faults.  The parent judges what the child wrote, also when it died.
#pragma once

#include <string>
#include <vector>

#include "harness/driver/driver.h"
#include "harness/resilience/proof_bundle.h"
#include "harness/runner/runner.h"
#include "harness/scenario/resilience.h"
#include "walrus/base/random.h"

namespace walrus::harness {

// Called before each system, with its name.
using ProofProgress = std::function<void(const std::string&)>;

// Runs everything and writes the bundle.  An error means that nothing could be run.
Result<ProofResult> run_resilience(const ProofTask& task, const Registry& registry,
                                   const RunOptions& options, Random& random,
                                   const ProofProgress& on_progress);

}  // namespace walrus::harness
