// The user's own operations that `explore` can draw: the command faults of a scenario, or of the
// driver file of its system.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "harness/scenario/resilience.h"

namespace walrus::harness {

struct UserOperation {
    std::string label;  // For example "command (./promote.sh {node})".  It has no secrets.
    std::string keys;   // The lines of its [[fault]] table, except those that say when it starts.
    std::uint64_t duration_ms = 0;
};

struct UserOperations {
    std::vector<UserOperation> all = {};  // No two of them have the same keys.
    std::string directory = {};           // The absolute directory in which they run.
};

// Fails if an operation is not valid for the system, or if the scenario and a driver file in
// another directory both have operations.
Result<UserOperations> read_user_operations(const ProofTask& task, const SystemSpec& system);

}  // namespace walrus::harness
