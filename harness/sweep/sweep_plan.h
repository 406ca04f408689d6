// Plans a sweep: one rate search, called a cell, for each system and each combination of values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "harness/scenario/scenario.h"

namespace walrus::harness {

inline constexpr std::size_t kMaxSweepCells = 500;

struct SweepParameter {
    std::string name;  // As the user typed it, like the values.
    std::vector<std::string> values;
};

struct SweepCell {
    std::vector<std::string> values;  // One for each parameter.
    Scenario scenario;                // It has one row and one system.

    const Row& row() const { return scenario.rows.front(); }
    const SystemSpec& system() const { return scenario.systems.front(); }
};

struct SweepPlan {
    std::vector<SweepParameter> parameters = {};
    // The last parameter changes fastest, and the systems of a combination are adjacent.
    std::vector<SweepCell> cells = {};
    Settings inputs = {};  // What else decides the results, such as the workers.
    // These two may change when the sweep is resumed.
    std::uint64_t target_per_s = 0;  // The rate that the user needs, or 0.
    std::string command_line = {};
};

// Parses the arguments of --vary, each NAME=VALUE,VALUE.  Fails with kInvalidArgument.
Result<std::vector<SweepParameter>> parse_sweep_parameters(const std::vector<std::string>& texts);

// Returns the key in a scenario file that the parameter changes, in the syntax of --set.
std::string scenario_key_of(const std::string& parameter);

// Returns the sweep's scenario with the overrides applied.  Its rows search for the highest rate.
using SweepSource = std::function<Result<Scenario>(const std::vector<Override>&)>;

// Returns all cells, each checked against its driver.  Fails with kInvalidArgument, and names the
// cell, if a cell cannot run, if a parameter has no effect, or if there are too many cells.
Result<std::vector<SweepCell>> plan_sweep_cells(const std::vector<SweepParameter>& parameters,
                                                const SweepSource& source,
                                                const Registry& registry);

// Returns a text such as "partitions=4, linger.ms=5", or "" without parameters.
std::string describe_combination(const std::vector<SweepParameter>& parameters,
                                 const std::vector<std::string>& values);

}  // namespace walrus::harness
