// Converts a workload file of the OpenMessaging Benchmark (YAML) into a scenario.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "harness/scenario/omb_driver.h"
#include "walrus/base/result.h"

namespace walrus::harness {

struct OmbScenario {
    std::string toml;                // The same as a scenario file of ours.
    std::vector<std::string> notes;  // What the file asks for and we do in another way.
};

// Returns true if `path` ends in .yaml or .yml, in any letter case.
bool is_yaml_path(const std::string& path);

// kInvalidArgument with one line per problem, "path:line: what is wrong": unknown keys, missing
// ones, values that cannot be.  `path` names the scenario as well.
Result<OmbScenario> read_omb_workload(std::string_view text, const std::string& path,
                                      const OmbTarget& target);

}  // namespace walrus::harness
