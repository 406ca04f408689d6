#include "harness/cli/gate_command.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <ctime>
#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "harness/cli/bundle_claim.h"
#include "harness/driver/settings.h"
#include "harness/driver/shipped_files.h"
#include "harness/gate/accept.h"
#include "harness/gate/command/command_gate.h"
#include "harness/gate/gate_run.h"
#include "harness/gate/gate_words.h"
#include "harness/gate/profiling/gate_profile.h"
#include "harness/gate/revisions/accept_commit.h"
#include "harness/gate/revisions/anchor.h"
#include "harness/gate/revisions/bisect_run.h"
#include "harness/gate/sides/side_environment.h"
#include "harness/metrics/paced_clock.h"
#include "harness/profile/recorder.h"
#include "harness/runner/child_process.h"

namespace walrus::harness {
namespace {

constexpr const char* kGateExamples = R"(
Examples:
  walrus-harness gate main HEAD                    compare two commits; builds are cached
  walrus-harness gate old/build new/build          compare two build directories or programs
  walrus-harness gate --calibrate main main        measure the gate's error rates on this host
  walrus-harness gate --only counts main HEAD      compare only costs per record (2 minutes)
  walrus-harness gate --scenario mine.toml --build 'make -j4' v1.2 HEAD
                                                   use your own scenario; {side} in a setting
                                                   is the directory of the measured build
  walrus-harness gate old new --run '{side}/tool input.txt'
                                                   compare any command by time, CPU time,
                                                   memory and instructions
  walrus-harness gate main HEAD --build 'make -j4' --run '{side}/bench' --format gbench
                                                   each benchmark in the output is a row
  walrus-harness gate main HEAD --anchor v1.2      also fail on losses that add up since v1.2
  walrus-harness gate main HEAD --bar '*disk*=10%' --exclude '*p99'
                                                   set one threshold, and exclude some rows
  walrus-harness gate --bisect v1.2 HEAD           find the commit that caused a regression
  walrus-harness gate --accept 'checksums' perf    accept the regressions in perf/gate.json

To accept a regression, add this line to a commit message: Perf-Accept: ROW PERCENT REASON
To accept the removal of a benchmark, add this line: Perf-Accept: ROW removed REASON
To make a commit the anchor of all later gates, add this line: Perf-Anchor: REASON

Exit codes: 0 no row regressed, 10 regression, 11 a row is inconclusive or was not measured,
1 the new build fails or lacks a benchmark, 13 an expectation was missed,
22 nothing could be measured, or a side used code that is not its own.
With --bisect: 10 the cause was found, 0 no regression, 11 the cause is not certain.)";

constexpr const char* kUsualScenario = "scenarios/gate.toml";

const std::map<std::string, OutputFormat>& output_formats() {
    static const std::map<std::string, OutputFormat> kFormats = {
        {"time", OutputFormat::kTime},
        {"gbench", OutputFormat::kGoogleBenchmark},
        {"go", OutputFormat::kGo},
        {"jmh", OutputFormat::kJmh},
        {"json", OutputFormat::kJson},
        {"criterion", OutputFormat::kCriterion},
        {"pytest-benchmark", OutputFormat::kPytestBenchmark},
        {"hyperfine", OutputFormat::kHyperfine}};
    return kFormats;
}

ExitCode code_of(const GateResult& result) {
    switch (result.end()) {
        case GateEnd::kPassed: return ExitCode::kOk;
        case GateEnd::kRegressed: return ExitCode::kRegression;
        case GateEnd::kInconclusive: return ExitCode::kInconclusive;
        case GateEnd::kExpectationMissed: return ExitCode::kExpectationMissed;
        case GateEnd::kFailed: return ExitCode::kFailure;
        case GateEnd::kNothing: return ExitCode::kSetupFailed;
        case GateEnd::kInterrupted: return static_cast<ExitCode>(128 + noted_signal());
    }
    return ExitCode::kFailure;
}

ExitCode code_of(const BisectResult& result) {
    switch (result.end) {
        case BisectEnd::kFound:
        case BisectEnd::kGradual: return ExitCode::kRegression;
        case BisectEnd::kRange:
        case BisectEnd::kUnconfirmed: return ExitCode::kInconclusive;
        case BisectEnd::kNoRegression:
        case BisectEnd::kUndecided: return code_of(result.whole);
        case BisectEnd::kInterrupted: return exit_code_of_signal();
    }
    return ExitCode::kFailure;
}

// Prints an error that kept the gate from starting, and returns its exit code.
ExitCode fail_to_start(const Error& error) {
    complain(error);
    return error.code == Errc::kIo ? ExitCode::kSetupFailed : ExitCode::kUsage;
}

}  // namespace

struct GateCommand::Arguments {
    std::string base;
    std::string head;
    std::string scenario = kUsualScenario;
    std::vector<Override> overrides;
    BuildOptions build{.repository = ".", .cache = "build/gate-cache", .command = ""};
    std::vector<std::string> bars;
    std::vector<std::string> tail_bars;
    std::vector<std::string> exclusions;
    std::string anchor;
    bool no_anchor = false;
    bool bisect = false;
    std::optional<std::string> accept;
    std::string budget;
    std::string only;
    std::vector<std::string> commands;
    std::string format = "time";
    bool quiet = false;
    bool profile = false;
    GateOptions options;

    Result<GateSubject> subject() const;
    Status finish();
    // Adds the options for thresholds, the anchor, the history and bisection.
    void add_revision_options(CLI::App& gate);
    ExitCode run_accept(Output output) const;
    ExitCode run_bisection(const GateSubject& subject, const Registry& registry,
                           Output output) const;
};

// Builds nothing before the scenario is known to be good.
Result<GateSubject> GateCommand::Arguments::subject() const {
    GateSubject subject;
    std::vector<BenchmarkCommand> checked;
    for (const std::string& command : commands) {
        checked.push_back({command, output_formats().at(format)});
        WALRUS_RETURN_IF_ERROR(check_benchmark_command(checked.back()));
    }
    if (!checked.empty()) {
        subject.measure_commands = [checked](const GateSubject& builds, const GateOptions& with,
                                             const std::string& directory, GateResult& result) {
            gate_commands(checked, builds, with, directory, result);
        };
    }
    if (options.times && commands.empty()) {
        auto loaded = load_scenario(find_shipped_file(scenario), overrides);
        if (!loaded && loaded.error().code == Errc::kNotFound && scenario == kUsualScenario) {
            return Error{Errc::kNotFound, loaded.error().message +
                                              "; pass your own scenario with --scenario, or run "
                                              "the gate in the Walrus source directory"};
        }
        if (!loaded) return std::move(loaded).error();
        if (!loaded->conditions.empty()) {
            return Error{Errc::kInvalidArgument,
                         "the gate does not support named conditions; run the scenario on both "
                         "builds, and use 'walrus-harness compare'"};
        }
        subject.scenario = std::move(*loaded);
    }
    subject.build_options = build;
    subject.build_options.toolchain = toolchain_variables();
    if (bisect) return subject;
    const Builder builder(subject.build_options);
    WALRUS_RETURN_IF_ERROR(builder.check(base));
    WALRUS_RETURN_IF_ERROR(builder.check(head));
    if (!anchor.empty()) WALRUS_RETURN_IF_ERROR(builder.check(anchor));
    for (auto [typed, side] : {std::pair{&base, &subject.base}, std::pair{&head, &subject.head}}) {
        if (options.on_progress)
            options.on_progress(*typed + ": building or locating the programs");
        auto built = builder.resolve(*typed, typed == &base ? head : base);
        if (!built) return std::move(built).error();
        *side = std::move(*built);
    }
    subject.accepted = read_accepted(builder.messages(subject.base, subject.head));
    if (no_anchor || options.calibrate) return subject;
    auto found = find_anchor(subject.build_options, anchor, subject.base, subject.head,
                             [&](const std::string& line) { options.progress(line); });
    if (!found) return std::move(found).error();
    subject.anchor = std::move(*found);
    return subject;
}

Status GateCommand::Arguments::finish() {
    options.executable = std::filesystem::read_symlink("/proc/self/exe");
    if (head.empty()) {
        return Error{Errc::kInvalidArgument,
                     "head is required; pass two builds, as in: walrus-harness gate main HEAD"};
    }
    auto thresholds = Thresholds::parse(bars, tail_bars, exclusions);
    if (!thresholds) return std::move(thresholds).error();
    options.thresholds = std::move(*thresholds);
    if (!budget.empty()) {
        const auto parsed = parse_duration_ns(budget);
        if (!parsed) return Error{Errc::kInvalidArgument, "--budget: " + parsed.error().message};
        options.rules.budget_ns = *parsed;
    }
    options.counts = only != "times";
    options.times = only != "counts";
    if (options.calibrate && (base != head || !options.times)) {
        return Error{Errc::kInvalidArgument,
                     "--calibrate times a build against itself: pass the same build twice, without "
                     "--only counts"};
    }
    options.counts = options.counts && !options.calibrate;
    options.calibrations = build.cache + "/calibration.json";
    if (options.history.empty()) options.history = build.cache + "/history";
    return {};
}

void GateCommand::Arguments::add_revision_options(CLI::App& gate) {
    gate.add_option("--bar,--threshold", bars,
                    "Regression threshold: PERCENT for all rows (default: 5%), or PATTERN=PERCENT "
                    "for the rows and costs that match a shell pattern. The last match wins")
        ->allow_extra_args(false);
    gate.add_option("--tail-bar", tail_bars,
                    "Regression threshold for p99 and mean latencies, as a loss of speed: PERCENT "
                    "or PATTERN=PERCENT. 50% allows twice the latency (default: 25%, or --bar if "
                    "that is larger)")
        ->allow_extra_args(false);
    gate.add_option("--exclude", exclusions,
                    "Do not judge the rows and costs that match this shell pattern. It can be "
                    "given several times")
        ->allow_extra_args(false);
    CLI::Option* with_anchor = gate.add_option(
        "--anchor", anchor,
        "Also compare the head with this commit, unless a later commit has a Perf-Anchor line "
        "(default: the newest commit with such a line)");
    gate.add_flag("--no-anchor", no_anchor, "Compare the head only with the base")
        ->excludes(with_anchor);
    CLI::Option* history = gate.add_option(
        "--history", options.history,
        "Directory that keeps a small file for each result, for the history command (default: "
        "history inside --cache)");
    CLI::Option* calibrate = gate.add_flag(
        "--calibrate", options.calibrate,
        "Measure the gate's false alarm rate and sensitivity, using identical builds");
    CLI::Option* bisects =
        gate.add_flag("--bisect", bisect,
                      "Find the commit between base and head that caused the largest regression")
            ->excludes(calibrate);
    calibrate->excludes(with_anchor)->excludes(history);
    gate.add_option(
            "--accept", accept,
            "Measure nothing, and add an empty commit that accepts the regressions of an "
            "earlier gate for this reason. Pass that gate's --out in place of base and head")
        ->excludes(bisects)
        ->excludes(calibrate);
}

ExitCode GateCommand::Arguments::run_accept(Output output) const {
    if (!head.empty()) {
        return fail_to_start({Errc::kInvalidArgument,
                              "--accept takes the output directory of a failed gate, not two "
                              "builds, as in: walrus-harness gate --accept 'checksums' perf"});
    }
    const auto commit = commit_acceptance(Repository(build.repository), base, *accept);
    if (!commit) return fail_to_start(commit.error());
    if (output == Output::kJson) {
        fmt::print("{}\n", nlohmann::json{{"commit", commit->id}, {"lines", commit->lines}}.dump(
                               1, ' ', false, nlohmann::json::error_handler_t::replace));
    } else {
        fmt::print("Added the commit {} with:\n  {}\n", commit->id,
                   fmt::join(commit->lines, "\n  "));
    }
    return ExitCode::kOk;
}

ExitCode GateCommand::Arguments::run_bisection(const GateSubject& subject, const Registry& registry,
                                               Output output) const {
    // The options of a failed gate can stay on the command line, but a bisection adds no history.
    GateOptions steps = options;
    steps.history.clear();
    const auto result = run_bisect(base, head, subject, registry, steps);
    if (!result) return fail_to_start(result.error());
    if (output == Output::kJson) {
        fmt::print("{}\n", bisect_json(*result).dump(1));
    } else {
        fmt::print("{}\nWritten to {}: bisect.json, and a directory for each comparison\n",
                   bisect_text(*result), options.out);
    }
    return code_of(*result);
}

GateCommand::GateCommand(CLI::App& app, std::string command_line)
    : arguments_(std::make_unique<Arguments>()) {
    Arguments& a = *arguments_;
    a.options.command_line = std::move(command_line);
    CLI::App* gate =
        app.add_subcommand("gate", "Compare two builds and fail on a performance regression");
    gate->footer(kGateExamples);
    gate->add_option("base", a.base, "Baseline build: a commit, a directory or a program")
        ->required();
    gate->add_option("head", a.head, "Build with the change: a commit, a directory or a program");
    CLI::Option* scenario =
        gate->add_option("--scenario", a.scenario,
                         "Scenario with the rows to measure (default: scenarios/gate.toml)");
    CLI::Option* run =
        gate->add_option("--run", a.commands,
                         "Command to measure instead of a scenario, in which {side} is the path of "
                         "the base or the head. It can be given several times")
            ->allow_extra_args(false)
            ->excludes(scenario);
    gate->add_option(
            "--format", a.format,
            "What --run measures: time (the process itself; the default), or the "
            "results of a benchmark tool. gbench is Google Benchmark, and json is a generic "
            "format for any metric")
        ->check(CLI::IsMember(output_formats()))
        ->needs(run);
    gate->add_flag("--rerun-all", a.options.rerun_all,
                   "Confirm a suspected regression by running all benchmarks of --run again, "
                   "instead of only the suspected ones")
        ->needs(run);
    gate->add_option("--set", a.overrides, "Override one scenario value, as key=value")
        ->allow_extra_args(false);
    a.add_revision_options(*gate);
    gate->add_option("--budget", a.budget,
                     "Maximum time for measuring one comparison (default: 18m)");
    gate->add_option("--only", a.only,
                     "Run one stage only: counts (instructions, system calls and other costs per "
                     "record) or times (the scenario's rows)")
        ->check(CLI::IsMember({"counts", "times"}));
    gate->add_option("--seed", a.options.seed,
                     "Random seed for the run order and the payloads (default: 1)");
    gate->add_option("--out", a.options.out, "Directory for comment.md, gate.json and junit.xml");
    gate->add_option("--data", a.options.data,
                     "Data directory for the systems under test (default: inside --out)");
    gate->add_option("--repository", a.build.repository,
                     "Git repository that contains the commits (default: the current directory)");
    gate->add_option("--cache", a.build.cache,
                     "Cache directory for built commits (default: build/gate-cache)");
    gate->add_option(
        "--build", a.build.command,
        "Shell command that builds a commit, run in its source directory (default: build Walrus)");
    gate->add_flag("--profile", a.profile,
                   "After the verdict, record both builds with perf and show the functions that "
                   "grew")
        ->excludes("--bisect", "--accept");
    gate->add_flag("--quiet", a.quiet, "Do not print progress");
}

GateCommand::~GateCommand() = default;

ExitCode GateCommand::run(const Registry& registry, const Terminal& terminal) {
    Arguments& a = *arguments_;
    if (a.accept) return a.run_accept(terminal.output);
    if (const Status finished = a.finish(); !finished) {
        complain(finished.error());
        return ExitCode::kUsage;
    }
    if (const Status usable = a.profile ? check_perf() : Status(); !usable) {
        complain(usable.error());
        return ExitCode::kSetupFailed;
    }
    if (!a.quiet) {
        a.options.on_progress = [](const std::string& line) { fmt::print(stderr, "{}\n", line); };
    }
    const auto subject = a.subject();
    if (!subject) return fail_to_start(subject.error());
    note_signals_instead_of_dying();
    std::optional<BundleClaim> claim;
    if (a.options.out.empty()) {
        const auto seconds = static_cast<std::time_t>(machine_clock().wall_ms() / 1000);
        claim.emplace(fmt::format("bundles/{:%Y%m%d-%H%M%S}-gate", fmt::gmtime(seconds)));
        a.options.out = claim->directory();
    }
    if (a.bisect) return a.run_bisection(*subject, registry, terminal.output);
    const auto result = run_gate(*subject, registry, a.options);
    if (!result) {
        complain(result.error());
        return result.error().code == Errc::kInvalidArgument ? ExitCode::kUsage
                                                             : ExitCode::kSetupFailed;
    }
    const GateProfile profile =
        a.profile ? GateProfile::take(*subject, a.commands, output_formats().at(a.format), registry,
                                      a.options, *result)
                  : GateProfile();
    if (terminal.output == Output::kJson) {
        fmt::print("{}\n", profile.added_to(gate_json(*result)).dump(1));
    } else {
        fmt::print("{}\nWritten to {}: comment.md, gate.json, junit.xml\n",
                   gate_text(*result) + profile.text(), a.options.out);
        if (!result->head.commit.empty() && !acceptances(*result).empty()) {
            fmt::print("If the regression is intended: walrus-harness gate --accept REASON {}\n",
                       a.options.out);
        }
    }
    return code_of(*result);
}

}  // namespace walrus::harness
