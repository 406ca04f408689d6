// Reads and checks the keys of throttled disks and links, closed ports, slow DNS and lost data.
#pragma once

#include "harness/scenario/resilience.h"
#include "harness/scenario/toml_reader.h"

namespace walrus::harness {

// Reads the top-level key `disks`.  The key `disk` must have been read.
void read_disk_count(TomlTable& table, ResilienceScenario& scenario);
void read_gray_fault(TomlTable& table, const ResilienceScenario& scenario, FaultPlan& plan);

// Fails with kInvalidArgument if the faults name a missing peer, or if no system of this size could
// pass them.
Status check_gray_faults_against(const ResilienceScenario& scenario, const SystemSpec& system);

}  // namespace walrus::harness
