// Reads the table [availability].
#pragma once

#include "harness/scenario/resilience.h"
#include "harness/scenario/toml_reader.h"

namespace walrus::harness {

// Sets `scenario.check.availability` unless `node` is null.  A limit that the scenario's load and
// faults can never measure is a problem, so the other tables must have been read.
void read_availability(const toml::table* node, ResilienceScenario& scenario, Problems& problems);

// Returns true if an element of `expect` is a limit such as "p99<1s", and not an anomaly.
inline bool is_limit_text(std::string_view text) {
    return text.find_first_of("<>") != std::string_view::npos;
}

// Adds the limits in `expect` of the table [check] to those that read_availability() has read.
void read_expected_limits(const toml::table* check, ResilienceScenario& scenario,
                          Problems& problems);

}  // namespace walrus::harness
