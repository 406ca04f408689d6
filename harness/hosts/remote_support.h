// Decides before a run whether a scenario can run on other hosts.  These functions are pure.
#pragma once

#include "harness/scenario/hosts_file.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {

// Fails with kInvalidArgument, and names every fault, key and system that cannot work on `hosts`.
Status check_runs_on(const HostsFile& hosts, const ResilienceScenario& scenario);
// The same for the rows of a benchmark.
Status check_runs_on(const HostsFile& hosts, const Scenario& scenario);

}  // namespace walrus::harness
