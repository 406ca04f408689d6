// Runs the cells of a sweep, and prints its results.
#pragma once

#include <string>

#include "harness/cli/commands.h"
#include "harness/sweep/sweep_directory.h"

namespace walrus::harness {

// Runs the cells that `arguments.out` has not finished yet, each as a benchmark of its own.
ExitCode run_sweep(const RunArguments& arguments, SweepPlan plan, const Registry& registry,
                   Prover* prover, const Terminal& terminal);

// Prints the cells and their expected time, and runs nothing.
ExitCode preview_sweep(const RunArguments& arguments, SweepPlan plan, Output output);

// Does for a sweep what `walrus-harness report` does for a bundle.
ExitCode report_sweep(const std::string& directory, const std::string& format,
                      const std::string& out, bool writes);

}  // namespace walrus::harness
