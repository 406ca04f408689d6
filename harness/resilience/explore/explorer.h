// Checks a system's crash points.  Then runs a scenario's load under random faults until a run
// fails, and shrinks that run.
#pragma once

#include "harness/cli/prover.h"

namespace walrus::harness {

// Prints its progress and its result.  `options.bundle_directory` gets the bundles of the failing
// runs and the file failure.toml.
ExitCode explore_faults(const ProofTask& task, const ExploreOptions& limits,
                        const Registry& registry, const RunOptions& options,
                        const Terminal& terminal);

}  // namespace walrus::harness
