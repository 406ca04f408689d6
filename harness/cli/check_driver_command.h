// The subcommand `check-driver`, which tests a user's driver file and client program.
#pragma once

#include <string>

#include "harness/cli/commands.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library names its namespace.
class App;
}

namespace walrus::harness {

// The constructor adds the subcommand to `app`, which then parses into this object.
class CheckDriverCommand {
public:
    explicit CheckDriverCommand(CLI::App& app);

    ExitCode run(const Registry& registry, Output output) const;

private:
    std::string file_;
    std::string data_;
};

}  // namespace walrus::harness
