// The subcommand `explore`, which searches for failures at crash points and under random faults.
#pragma once

#include <string>

#include "harness/cli/prover.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library names its namespace.
class App;
}

namespace walrus::harness {

// Checks a scenario for `explore`.  An embedded engine needs only valid settings and the durability
// class, because its crash point search uses neither the scenario's load nor its faults.
Status check_explorable(const ResilienceScenario& scenario, const Registry& registry);

// The constructor adds the subcommand to `app`, which then parses into this object.
class ExploreCommand {
public:
    ExploreCommand(CLI::App& app, std::string command_line, bool& quiet);

    // `prover` may be null.
    ExitCode run(const Registry& registry, Prover* prover, const Terminal& terminal);

private:
    void add_crash_point_options(CLI::App& explore);
    // Loads and checks the scenario, and completes the options.
    Result<ProofTask> prepare(const Registry& registry);

    std::string scenario_;
    std::string disk_model_;
    std::string driver_file_;
    std::vector<Override> overrides_;
    std::string duration_ = "10m";
    std::string shrink_duration_ = "10m";
    std::optional<std::uint64_t> seed_;
    ExploreOptions limits_;
    RunOptions options_;
};

}  // namespace walrus::harness
