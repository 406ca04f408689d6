// `walrus-harness bench`: benchmarks running Kafka clusters without a scenario file.
#pragma once

#include <string>

#include "harness/cli/benchmark_scenario.h"
#include "harness/cli/commands.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library names its namespace.
class App;
}

namespace walrus::harness {

// The constructor adds the subcommand to `app`, which then parses into this object.
class BenchCommand {
public:
    BenchCommand(CLI::App& app, std::string command_line, bool& quiet);

    ExitCode run(const Registry& registry, const Terminal& terminal) const;

private:
    void add_cluster_options(CLI::App& bench);
    void add_load_options(CLI::App& bench);
    // Writes the scenario to save_, without its secrets.
    Status save(std::vector<SystemSpec> systems, const TopicFacts& topic) const;

    BenchArguments arguments_;
    RunArguments run_;
    std::string save_;
};

// Adds the options --workers and --token-file to `command`.
void add_worker_options(CLI::App& command, RunArguments& arguments);

}  // namespace walrus::harness
