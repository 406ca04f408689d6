// Reads the keys of a resilience scenario that concern long runs: retention, churn, sampling and
// flat curves.  Private to this module.
#pragma once

#include <cstdint>

#include "harness/scenario/resilience.h"
#include "harness/scenario/toml_reader.h"

namespace walrus::harness {

// Reads `retention` of [load].
std::uint64_t read_retention_ns(TomlTable& load);
// Reads the table [churn].  `node` is null if the scenario has no such table.
void read_churn(const toml::table* node, ChurnPlan& churn, Problems& problems);
// Reads `flat` and the tolerances of [check].
void read_flatness(TomlTable& table, ResilienceCheck& check);
// Reads the top-level key `sample_every`.  The scenario's [check] must have been read.
void read_sampling(TomlTable& table, ResilienceScenario& scenario);

}  // namespace walrus::harness
