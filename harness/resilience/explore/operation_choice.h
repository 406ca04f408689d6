// Decides which of an operator's actions `explore` draws for a system.  This code is pure.
#pragma once

#include <vector>

#include "harness/cli/prover.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {

// Returns the operator of each run.  Fails with kInvalidArgument if --operations names an unknown
// operation, or if the system cannot have an operator.
Result<OperatorPlan> choose_operations(const ResilienceScenario& scenario, const SystemSpec& system,
                                       const ExploreOptions& limits);

// Returns the faults that replace, remove and add brokers, as far as the system must survive them.
std::vector<FaultKind> membership_changes(const ResilienceScenario& scenario,
                                          const SystemSpec& system);

}  // namespace walrus::harness
