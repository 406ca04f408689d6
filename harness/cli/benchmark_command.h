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
    // Writes the scenario to save_, without its secrets.
    Status save(std::vector<SystemSpec> systems, const TopicFacts& topic) const;

    BenchArguments arguments_;
    RunArguments run_;
    std::string save_;
};

// Adds the options that describe the clusters and the load to `bench`.
void add_bench_options(CLI::App& bench, BenchArguments& given);

// Returns the first problem of a generated scenario that was parsed as `path`, without its place.
Error first_problem(const Error& error, const std::string& path);

// Asks each cluster about `topic`, or about the defaults of a new topic if the name is empty.
// Fails if a cluster cannot be used, or after a signal.
Result<std::vector<TopicFacts>> inspect_clusters(const std::vector<SystemSpec>& systems,
                                                 const std::string& topic);

// Adds the options --workers and --token-file to `command`.
void add_worker_options(CLI::App& command, RunArguments& arguments);

}  // namespace walrus::harness
