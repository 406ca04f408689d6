// Applies the user's thresholds, exclusions and accepted regressions to rows and costs.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "harness/gate/gate_run.h"

namespace walrus::harness {

// Sets the row's threshold from the options and from the accepted regression.
void apply_threshold(GatedRow& row, const GateOptions& options, std::optional<Accepted> accepted,
                     std::vector<std::string>& notes);
// Leaves the row out if the options exclude it.
void apply_exclusion(GatedRow& row, const GateOptions& options);
// Sets the cost's limit from the options and from its accepted regression, or excludes the cost.
void apply_cost_settings(const CountedProgram& program, CountedCost& cost,
                         const GateOptions& options);
// Adds a note for each Perf-Accept line that applies to no row, and a doubt for each such pattern.
void note_unused_settings(const GateSubject& subject, const GateOptions& options,
                          GateResult& result);

}  // namespace walrus::harness
