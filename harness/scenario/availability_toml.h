// Reads the table [availability].
#pragma once

#include "harness/scenario/resilience.h"
#include "harness/scenario/toml_reader.h"

namespace walrus::harness {

// Sets `scenario.check.availability` unless `node` is null.  A limit that the scenario's load and
// faults can never measure is a problem, so the other tables must have been read.
void read_availability(const toml::table* node, ResilienceScenario& scenario, Problems& problems);

}  // namespace walrus::harness
