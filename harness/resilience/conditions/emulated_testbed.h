// Builds a benchmark's named conditions from the throttled disks and links that faults use.
#pragma once

#include "harness/runner/testbed.h"

namespace walrus::harness {

// A TestbedFactory.  Fails if this host cannot provide the conditions, or if a probe is faster than
// they allow.
Result<std::unique_ptr<Testbed>> make_emulated_testbed(const Scenario& scenario,
                                                       const std::string& directory);

}  // namespace walrus::harness
