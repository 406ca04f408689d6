// Decides which scenarios a command runs.
#pragma once

#include <string>
#include <vector>

#include "harness/cli/commands.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {

// Replaces each suite and each directory with its scenarios.
Result<std::vector<SuiteEntry>> expand_suites(const std::vector<std::string>& paths);

// Returns the positions of the names that --scenario and then --shard select.  Fails with
// kInvalidArgument if a pattern or the shard selects nothing.
Result<std::vector<std::size_t>> select_scenarios(const std::vector<std::string>& names,
                                                  const RunArguments& arguments);

}  // namespace walrus::harness
