#include "harness/cli/replay_command.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>

#include "harness/cli/benchmark_command.h"
#include "harness/cli/bundle_claim.h"
#include "harness/cli/explore_command.h"
#include "harness/driver/private_directory.h"
#include "harness/driver/settings.h"
#include "harness/metrics/paced_clock.h"
#include "harness/runner/child_process.h"
#include "harness/scenario/saved_scenario.h"

namespace walrus::harness {
namespace {

constexpr const char* kReplayExamples = R"(
Examples:
  walrus-harness replay BUNDLE
  walrus-harness replay BUNDLE --set system.0.settings.client.sasl.password="$PASSWORD"
  walrus-harness replay found/finding-1 --files my-store

A bundle contains commands and scripts, and this subcommand runs them with your permissions.
Replay only bundles that you trust.

The run has the recorded scenario and seed, and writes a new bundle. It uses the bundle's copies of
the scripts. Secrets and installed programs are not in a bundle, so an error names those to supply.

Exit codes: 0 passed, 2 the bundle lacks a secret or a file, 11 the run proved nothing or a recorded
violation did not recur, 12 a program is missing, 20 safety violation, 21 liveness violation,
22 setup failed. A benchmark has the exit codes of 'run'.)";

constexpr const char* kShrinkExamples = R"(
Examples:
  walrus-harness shrink BUNDLE --out small
  walrus-harness shrink BUNDLE --system walrusd --for 1h

A bundle contains commands and scripts, and this subcommand runs them with your permissions.
Shrink only bundles that you trust.

The scenario runs again and again with fewer [[fault]] tables. A step is removed only if the run
without it has the same violation. The smallest scenario so far is failure.toml in --out.

Exit codes: 20 or 21 the safety or liveness violation recurred and failure.toml was written,
11 it did not recur, 2 the bundle has no violation or lacks a secret or a file, 12 a program is
missing, 22 setup failed.)";

ExitCode fail_to_replay(const Error& error, ExitCode code) {
    complain(error);
    return code;
}

// Reports the missing files and the masked secrets in one error.
Status both_supplied(const Status& files, const Status& secrets) {
    if (files || secrets) return files ? secrets : files;
    return Error{files.error().code, files.error().message + "\n" + secrets.error().message};
}

// Fails, and says how to supply it, if a system's program is not on this host.
Status check_programs(const std::vector<SystemSpec>& systems, const std::string& bundle,
                      const Registry& registry) {
    for (const SystemSpec& system : systems) {
        const Status present = check_present(system, registry);
        if (present) continue;
        return Error{Errc::kUnsupported,
                     fmt::format("cannot run system {} of {}: {}; install it, or name another path "
                                 "with --set system.{}.settings.KEY=VALUE",
                                 system.name, bundle, present.error().message, system.name)};
    }
    return {};
}

std::string_view benchmark_outcome(ExitCode code) {
    switch (code) {
        case ExitCode::kOk: return "passed";
        case ExitCode::kInconclusive: return "inconclusive";
        case ExitCode::kExpectationMissed: return "missed expectation";
        case ExitCode::kSafetyViolation: return "safety violation";
        case ExitCode::kSetupFailed: return "incomplete";
        default: return "failed measurement";
    }
}

// Returns the systems that the recorded benchmark did not skip.
std::vector<SystemSpec> measured_systems(const Scenario& scenario, const RunResult& result) {
    std::vector<SystemSpec> systems = scenario.systems;
    std::erase_if(systems, [&](const SystemSpec& spec) {
        return std::ranges::none_of(result.rows, [&](const RowResult& row) {
            const auto found = std::ranges::find(row.systems, spec.name, &SystemResult::system);
            return found != row.systems.end() && found->skipped.empty();
        });
    });
    return systems;
}

// Keeps only the system that the user chose, or else the given ones.
Status keep_systems(ResilienceScenario& scenario, const std::vector<std::string>& names,
                    const std::string& chosen) {
    if (!chosen.empty() && std::ranges::count(names, chosen) == 0) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("--system {}: choose one of these systems: {}", chosen,
                                 fmt::join(names, ", "))};
    }
    std::erase_if(scenario.systems, [&](const SystemSpec& system) {
        return chosen.empty() ? std::ranges::count(names, system.name) == 0 : system.name != chosen;
    });
    return {};
}

}  // namespace

ReplayCommands::ReplayCommands(CLI::App& app, std::string command_line, bool& quiet) {
    run_.command_line = std::move(command_line);
    CLI::App* replay =
        app.add_subcommand("replay", "Repeat the run of a bundle, and compare the outcomes");
    replay->footer(kReplayExamples);
    add_common_options(*replay, quiet);
    replay->add_flag("--no-gate", run_.no_gate,
                     "Turn off a benchmark's noise check (default: as in the recorded run)");
    add_worker_options(*replay, run_);
    CLI::App* shrink =
        app.add_subcommand("shrink", "Reduce the failure in a bundle to the steps that it needs");
    shrink->footer(kShrinkExamples);
    add_common_options(*shrink, quiet);
    shrink->add_option("--for", shrink_duration_,
                       "Time after which no further run starts (default: 30m)");
    shrink_ = shrink;
}

void ReplayCommands::add_common_options(CLI::App& command, bool& quiet) {
    command
        .add_option("bundle", recorded_.bundle,
                    "Bundle of a run, or the output directory of explore")
        ->required()
        ->check(CLI::ExistingDirectory);
    command
        .add_option("--set", recorded_.overrides,
                    "Supply a masked secret, or override another scenario value, as key=value")
        ->allow_extra_args(false);
    command
        .add_option("--files", recorded_.files,
                    "Directory with the scenario's scripts, such as fixed ones (default: the "
                    "bundle's copies)")
        ->check(CLI::ExistingDirectory);
    command.add_option("--system", system_, "Run only this system of a fault injection bundle");
    command.add_option(
        "--out", run_.out,
        fmt::format("Directory for the results (default: bundles/<date>-{})", command.get_name()));
    command.add_option("--data", run_.data,
                       "Data directory for the system under test (default: inside --out)");
    command.add_flag("--quiet", quiet, "Do not show the progress");
}

ExitCode ReplayCommands::run(const Registry& registry, Prover* prover, const Terminal& terminal) {
    auto recorded = RecordedRun::open(recorded_);
    if (!recorded) return fail_to_replay(recorded.error(), ExitCode::kUsage);
    const bool is_benchmark = recorded->kind() == RecordedRun::Kind::kBenchmark;
    if (prover == nullptr && !is_benchmark)
        return fail_to_replay(no_prover(), ExitCode::kSetupFailed);
    const char* name = shrink_->parsed() ? "shrink" : "replay";
    if (shrink_->parsed() && recorded->kind() != RecordedRun::Kind::kFaults) {
        return fail_to_replay(
            {Errc::kInvalidArgument,
             fmt::format("cannot shrink {}: it is a {}, which has no steps; use replay",
                         recorded->bundle(), is_benchmark ? "benchmark" : "crash point finding")},
            ExitCode::kUsage);
    }
    // The runs of an earlier shrinking would be in the way of the new ones.
    if (std::error_code error; shrink_->parsed() && !run_.out.empty() &&
                               std::filesystem::exists(run_.out, error) &&
                               !std::filesystem::is_empty(run_.out, error)) {
        return fail_to_replay(
            {Errc::kAlreadyExists, fmt::format("{} is not empty; choose another --out", run_.out)},
            ExitCode::kUsage);
    }
    std::optional<BundleClaim> claim;
    if (run_.out.empty()) {
        const auto seconds = static_cast<std::time_t>(machine_clock().wall_ms() / 1000);
        claim.emplace(fmt::format("bundles/{:%Y%m%d-%H%M%S}-{}", fmt::gmtime(seconds), name));
        run_.out = claim->directory();
    }
    if (const Status made = make_private_directory(run_.out); !made)
        return fail_to_replay(made.error(), ExitCode::kSetupFailed);
    for (const std::string& note : recorded->notes()) fmt::print(stderr, "{}\n", note);
    // A bundle's manifest leaves its directory `data` out.
    recorded->place_files_in(run_.data.empty() ? run_.out + "/data" : run_.data);
    note_signals_instead_of_dying();
    const Status copied = recorded->refresh_files();
    const ExitCode code = !copied ? fail_to_replay(copied.error(), ExitCode::kSetupFailed)
                          : is_benchmark
                              ? run_benchmark_again(*recorded, registry, prover, terminal)
                              : run_faults_again(*recorded, registry, *prover, terminal);
    recorded->remove_files();
    std::error_code ignored;
    std::filesystem::remove(run_.out + "/data", ignored);  // It stays unless it is empty.
    return code;
}

ExitCode ReplayCommands::run_benchmark_again(const RecordedRun& recorded, const Registry& registry,
                                             Prover* prover, const Terminal& terminal) {
    const auto before = read_bundle(recorded.bundle());
    const auto scenario = before ? recorded.load_benchmark() : before.error();
    Status usable = scenario ? both_supplied(recorded.check_files(scenario->systems, {}),
                                             check_secrets_supplied(*scenario))
                             : scenario.error();
    if (usable && !system_.empty())
        usable = Error{Errc::kInvalidArgument, "--system applies only to fault injection bundles"};
    if (usable) usable = check_against(*scenario, registry);
    if (!usable) return fail_to_replay(usable.error(), ExitCode::kUsage);
    const Status present =
        check_programs(measured_systems(*scenario, *before), recorded.bundle(), registry);
    if (!present) return fail_to_replay(present.error(), ExitCode::kComparatorMissing);
    run_.quick = before->quick;  // The recorded scenario already has the short windows.
    const auto gate = before->host.find("quiet_gate");
    run_.no_gate = run_.no_gate || (gate != before->host.end() && gate->second == "off");
    const ExitCode was = benchmark_exit_code(*before);
    const ExitCode now = run_benchmark(run_, *scenario, registry, terminal, prover);
    if (noted_signal() != 0 || now == ExitCode::kUsage) return now;
    std::FILE* stream = terminal.output == Output::kJson ? stderr : stdout;
    if (now == was) {
        fmt::print(stream, "The outcome is the same as recorded: {}.\n", benchmark_outcome(now));
    } else {
        fmt::print(stream, "The outcome differs. Recorded: {}. Now: {}.\n", benchmark_outcome(was),
                   benchmark_outcome(now));
    }
    return was == ExitCode::kSafetyViolation && now == ExitCode::kOk ? ExitCode::kInconclusive
                                                                     : now;
}

ExitCode ReplayCommands::run_faults_again(const RecordedRun& recorded, const Registry& registry,
                                          Prover& prover, const Terminal& terminal) const {
    const bool is_finding = recorded.kind() == RecordedRun::Kind::kCrashPoint;
    auto task = recorded.load_faults();
    if (!task) return fail_to_replay(task.error(), ExitCode::kUsage);
    ResilienceScenario& scenario = task->scenario;
    const auto names = is_finding ? std::vector{scenario.systems.front().name}
                                  : prover.recorded_systems(recorded.bundle(), shrink_->parsed());
    Status usable = names ? keep_systems(scenario, *names, system_) : names.error();
    if (usable && shrink_->parsed() && scenario.systems.size() != 1) {
        usable = Error{Errc::kInvalidArgument,
                       fmt::format("several systems failed, so choose one with --system: {}",
                                   fmt::join(*names, ", "))};
    }
    if (usable)
        usable = both_supplied(recorded.check_files(scenario.systems, scenario.faults),
                               check_secrets_supplied(*task));
    if (usable)
        usable =
            is_finding ? check_explorable(scenario, registry) : check_against(scenario, registry);
    if (!usable) return fail_to_replay(usable.error(), ExitCode::kUsage);
    const Status present = check_programs(scenario.systems, recorded.bundle(), registry);
    if (!present) return fail_to_replay(present.error(), ExitCode::kComparatorMissing);
    RunOptions options;
    options.executable = std::filesystem::read_symlink("/proc/self/exe");
    options.bundle_directory = run_.out;
    options.data_directory = run_.data;
    options.command_line = run_.command_line;
    if (shrink_->parsed()) {
        const auto duration_ns = parse_duration_ns(shrink_duration_);
        if (!duration_ns)
            return fail_to_replay({Errc::kInvalidArgument, "--for: " + duration_ns.error().message},
                                  ExitCode::kUsage);
        return prover.shrink(*task, recorded.bundle(),
                             {*duration_ns, [&] { return recorded.refresh_files(); }}, registry,
                             options, terminal);
    }
    if (!is_finding) return prover.replay(*task, recorded.bundle(), registry, options, terminal);
    ExploreOptions limits;
    limits.replay = recorded.bundle();
    return prover.explore(*task, limits, registry, options, terminal);
}

}  // namespace walrus::harness
