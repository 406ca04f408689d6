// Runs a user's benchmark command on one build, and measures it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "harness/gate/build.h"
#include "harness/gate/command/benchmark_selection.h"

namespace walrus::harness {

class SideCheck;

struct BenchmarkCommand {
    std::string text;  // With the placeholders {side} and {result}.
    OutputFormat format = OutputFormat::kTime;
};

// Fails with kInvalidArgument if the command cannot be expanded, or does not depend on the build.
Status check_benchmark_command(const BenchmarkCommand& command);

class CommandMeter {
public:
    // `directory` is for temporary files.  A command that runs longer than `timeout_ns` fails.
    CommandMeter(std::string directory, std::uint64_t timeout_ns)
        : directory_(std::move(directory)), timeout_ns_(timeout_ns) {}

    // Runs the command once.  Fails if its exit code is not 0, or if it prints no results.
    // With a `selection`, it asks the tool to run only those benchmarks.  `text`, unless it is
    // null, receives the results as the tool wrote them.
    Result<std::vector<BenchmarkFigure>> measure(const BenchmarkCommand& command,
                                                 const Build& build,
                                                 const BenchmarkSelection* selection = nullptr,
                                                 std::string* text = nullptr) const;
    // Runs the command under callgrind, and returns the instructions of all its processes.
    Result<std::uint64_t> count_instructions(const BenchmarkCommand& command,
                                             const Build& build) const;
    // Lets `check` observe the following runs, which slows them down.  Null ends that.
    void observe_with(SideCheck* check) { check_ = check; }

private:
    struct Execution;
    // Runs the command behind the words of `prefix`.  Its standard output goes to a file.
    Result<Execution> execute(std::vector<std::string> prefix, const BenchmarkCommand& command,
                              const Build& build,
                              const BenchmarkSelection* selection = nullptr) const;

    const std::string directory_;
    const std::uint64_t timeout_ns_;
    SideCheck* check_ = nullptr;
};

}  // namespace walrus::harness
