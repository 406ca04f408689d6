// Turns the arguments of `walrus-harness sweep` into the scenario that its parameters change.
#pragma once

#include <string>
#include <vector>

#include "harness/cli/benchmark_scenario.h"
#include "harness/cli/commands.h"
#include "harness/sweep/sweep_plan.h"

namespace walrus::harness {

struct SweepArguments {
    BenchArguments bench;  // `addresses` can also be one scenario file.
    RunArguments run;
    std::vector<std::string> start;  // Drivers and driver files.
    std::vector<std::string> vary;
    std::string expect;
    std::string first_rate;
    std::string target;
    bool is_dry_run = false;
    // The options that the user has given, of those that describe the workload or the systems.
    std::vector<std::string> load_options;

    bool has_scenario_file() const;
    bool has_addresses() const { return !bench.addresses.empty() && !has_scenario_file(); }
};

// Returns the source of the cells' scenarios.  `clusters` has the defaults of each existing
// cluster.  If it is empty, a stand-in is used, with which the cells can only be checked.  Fails
// with kInvalidArgument, and names the option.
Result<SweepSource> make_sweep_source(const SweepArguments& arguments,
                                      const std::vector<SweepParameter>& parameters,
                                      const std::vector<TopicFacts>& clusters,
                                      const Registry& registry);

// Returns what decides the results besides the cells' scenarios: the workers, the data directory,
// and the checksums of the client properties and payload files.
Settings sweep_inputs(const SweepArguments& arguments, const std::vector<SweepCell>& cells);

}  // namespace walrus::harness
