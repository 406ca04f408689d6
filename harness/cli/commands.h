// The verbs of walrus-harness, after parsing.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "harness/cli/cli.h"
#include "harness/driver/driver.h"
#include "harness/scenario/scenario.h"

namespace walrus::harness {

struct Progress;   // harness/runner/runner.h
struct RunResult;  // harness/report/result.h

// Results on stdout as text for people or as JSON for programs; everything else on stderr.
enum class Output { kText, kJson };

// How to show things, once what the terminals can is known.
struct Terminal {
    Output output = Output::kText;
    bool colours = false;         // On standard output.
    bool progress = false;        // A line on standard error that is overwritten.
    bool progress_lines = false;  // If `progress` is false, a new line every few seconds.
    bool is_quiet = false;        // The user has asked for no progress.
    // If this is set, a benchmark is one cell of a sweep.  It reports here, and prints no results.
    std::function<void(const Progress&)> cell_progress = {};
};

struct RunArguments {
    std::vector<std::string> scenarios;
    std::vector<Override> overrides;
    std::optional<std::uint64_t> seed;
    std::optional<std::uint32_t> repetitions;
    std::string out;         // Bundle directory; "" = bundles/<date>-<name>-<seed>.
    std::string data;        // "" = inside the bundle.
    std::uint32_t jobs = 1;  // Resilience scenarios side by side.
    bool quick = false;
    bool require = false;
    bool keep_data = false;
    bool no_gate = false;
    bool keep_disturbed = false;
    bool profile = false;
    // "30s"; "" = the runner's own.
    std::string gate_wait;
    std::string gate_budget;
    std::string child_timeout;
    std::string command_line;
    OmbOptions omb;
    std::uint64_t scale_down = 1;
    std::vector<std::string> workers;
    std::string token_file;
    std::string hosts_file = {};
    std::vector<std::string> scenario_patterns = {};  // Shell patterns.  Empty selects all.
    std::string shard = {};                           // "K/N", or "" for all scenarios.
    std::vector<std::string> rows;                    // Shell patterns.  Without any, all rows run.
};

// Measures, resilience scenarios and suites of either.  `prover` may be null.
ExitCode run_command(const RunArguments& arguments, const Registry& registry, Prover* prover,
                     const Terminal& terminal);
// Runs one benchmark scenario that has been checked, and prints and saves its results.
ExitCode run_benchmark(const RunArguments& arguments, const Scenario& scenario,
                       const Registry& registry, const Terminal& terminal,
                       Prover* prover = nullptr);
// Returns the exit code that a benchmark with this result has.
ExitCode benchmark_exit_code(const RunResult& result);
ExitCode list_command(const Registry& registry, Output output);
ExitCode validate_command(const RunArguments& arguments, const Registry& registry, Output output);

// Returns the exit code for SIGINT or SIGTERM, or kOk if neither has been received.
ExitCode exit_code_of_signal();

// Tells the user, on standard error.
void complain(const Error& error);

}  // namespace walrus::harness
