// The subcommands `replay` and `shrink`, which run the scenario of a bundle again.
#pragma once

#include <string>

#include "harness/cli/prover.h"
#include "harness/cli/recorded_run.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library names its namespace.
class App;
}

namespace walrus::harness {

// The constructor adds the subcommands to `app`, which then parses into this object.
class ReplayCommands {
public:
    ReplayCommands(CLI::App& app, std::string command_line, bool& quiet);

    // Runs the subcommand that was parsed.  `prover` may be null.
    ExitCode run(const Registry& registry, Prover* prover, const Terminal& terminal);

private:
    void add_common_options(CLI::App& command, bool& quiet);
    ExitCode run_benchmark_again(const RecordedRun& recorded, const Registry& registry,
                                 Prover* prover, const Terminal& terminal);
    ExitCode run_faults_again(const RecordedRun& recorded, const Registry& registry, Prover& prover,
                              const Terminal& terminal) const;

    RecordedRunArguments recorded_;
    RunArguments run_;
    std::string system_;
    const CLI::App* shrink_ = nullptr;
    std::string shrink_duration_ = "30m";
};

}  // namespace walrus::harness
