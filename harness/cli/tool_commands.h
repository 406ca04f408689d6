// The subcommands that prepare a benchmark: `worker` and `fetch`.
#pragma once

#include <string>

#include "harness/cli/commands.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library names its namespace.
class App;
}

namespace walrus::harness {

// The constructor adds both subcommands to `app`, which then parses into this object.
class ToolCommands {
public:
    explicit ToolCommands(CLI::App& app);

    // Returns only if the worker cannot start.
    ExitCode run_worker(const Registry& registry) const;
    ExitCode run_fetch(const Registry& registry, Output output) const;

private:
    std::string listen_ = "127.0.0.1:7070";
    std::string token_file_;
    std::string client_file_;
    std::string system_;
    std::string version_;
};

}  // namespace walrus::harness
