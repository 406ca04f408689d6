// `walrus-harness sweep`: searches for the highest rate within a latency limit, for many settings.
#pragma once

#include <string>
#include <vector>

#include "harness/cli/benchmark_command.h"
#include "harness/cli/sweep_source.h"

namespace walrus::harness {

// The constructor adds the subcommand to `app`, which then parses into this object.
class SweepCommand {
public:
    SweepCommand(CLI::App& app, std::string command_line, bool& quiet);

    ExitCode run(const Registry& registry, Prover* prover, const Terminal& terminal) const;

private:
    // Add the options for what is searched, and for how the searches run.
    void add_search_options();
    void add_run_options(bool& quiet);

    CLI::App& command_;
    SweepArguments arguments_;
    std::vector<std::string> load_options_;  // The names of the options that bench has too.
};

}  // namespace walrus::harness
