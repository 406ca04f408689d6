#include "harness/cli/gate_command.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <ctime>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "harness/driver/settings.h"
#include "harness/driver/shipped_files.h"
#include "harness/gate/accept.h"
#include "harness/gate/gate_run.h"
#include "harness/metrics/paced_clock.h"
#include "harness/runner/child_process.h"

namespace walrus::harness {
namespace {

constexpr const char* kGateExamples = R"(
Examples:
  walrus-harness gate main HEAD                    two commits; both are built, once
  walrus-harness gate old/build new/build          two folders with programs, or two programs
  walrus-harness gate --calibrate main main        how often is it wrong here?  printed from then on
  walrus-harness gate --only counts main HEAD      instructions, flushes, ... of a record: 2 minutes
  walrus-harness gate --scenario mine.toml --build 'make -j4' v1.2 HEAD
                                                   any system: {side} in a setting of the
                                                   scenario is the folder that was built

A loss that is wanted is accepted in a commit message: Perf-Accept: ROW PERCENT REASON

Exit codes: 0 no regression (rows that were inconclusive are named), 10 regression, 11 more than
half of the rows are inconclusive, 1 the new build fails, 22 nothing could be measured.)";

constexpr const char* kUsualScenario = "scenarios/gate.toml";

ExitCode code_of(const GateResult& result) {
    switch (result.end()) {
        case GateEnd::kPassed: return ExitCode::kOk;
        case GateEnd::kRegressed: return ExitCode::kRegression;
        case GateEnd::kInconclusive: return ExitCode::kInconclusive;
        case GateEnd::kFailed: return ExitCode::kFailure;
        case GateEnd::kNothing: return ExitCode::kSetupFailed;
        case GateEnd::kInterrupted: return static_cast<ExitCode>(128 + noted_signal());
    }
    return ExitCode::kFailure;
}

}  // namespace

struct GateCommand::Arguments {
    std::string base;
    std::string head;
    std::string scenario = kUsualScenario;
    std::vector<Override> overrides;
    BuildOptions build{.repository = ".", .cache = "build/gate-cache", .command = ""};
    std::string bar = "5%";
    std::string budget;
    std::string only;
    bool quiet = false;
    GateOptions options;

    Result<GateSubject> subject() const;
    Status finish();
};

// Builds nothing before the scenario is known to be good.
Result<GateSubject> GateCommand::Arguments::subject() const {
    GateSubject subject;
    if (options.times) {
        auto loaded = load_scenario(find_shipped_file(scenario), overrides);
        if (!loaded && loaded.error().code == Errc::kNotFound && scenario == kUsualScenario) {
            return Error{Errc::kNotFound, loaded.error().message +
                                              ": name your own with --scenario, or run this in "
                                              "Walrus's source folder"};
        }
        if (!loaded) return std::move(loaded).error();
        subject.scenario = std::move(*loaded);
    }
    const Builder builder(build);
    WALRUS_RETURN_IF_ERROR(builder.check(base));
    WALRUS_RETURN_IF_ERROR(builder.check(head));
    subject.only_documents = !options.calibrate && builder.only_documents_differ(base, head);
    if (subject.only_documents) {
        subject.base.typed = base;
        subject.head.typed = head;
        return subject;
    }
    for (auto [typed, side] : {std::pair{&base, &subject.base}, std::pair{&head, &subject.head}}) {
        if (options.on_progress) options.on_progress(*typed + ": finding its programs");
        auto built = builder.resolve(*typed);
        if (!built) return std::move(built).error();
        *side = std::move(*built);
    }
    subject.accepted = read_accepted(builder.messages(subject.base, subject.head));
    return subject;
}

Status GateCommand::Arguments::finish() {
    options.executable = std::filesystem::read_symlink("/proc/self/exe");
    options.rules.first.bar = parse_share(bar);
    if (options.rules.first.bar == 0) {
        return Error{Errc::kInvalidArgument, "--bar: \"" + bar + "\" is no share, such as 5%"};
    }
    if (!budget.empty()) {
        const auto parsed = parse_duration_ns(budget);
        if (!parsed) return Error{Errc::kInvalidArgument, "--budget: " + parsed.error().message};
        options.rules.budget_ns = *parsed;
    }
    options.counts = only != "times";
    options.times = only != "counts";
    if (options.calibrate && (base != head || !options.times)) {
        return Error{Errc::kInvalidArgument,
                     "--calibrate measures times of a build against itself: name it twice"};
    }
    options.counts = options.counts && !options.calibrate;
    options.calibrations = build.cache + "/calibration.json";
    if (!options.out.empty()) return {};
    const auto seconds = static_cast<std::time_t>(machine_clock().wall_ms() / 1000);
    options.out = fmt::format("bundles/{:%Y%m%d-%H%M%S}-gate", fmt::gmtime(seconds));
    return {};
}

GateCommand::GateCommand(CLI::App& app, std::string command_line)
    : arguments_(std::make_unique<Arguments>()) {
    Arguments& a = *arguments_;
    a.options.command_line = std::move(command_line);
    CLI::App* gate = app.add_subcommand("gate", "Is this change slower?  Measures two builds");
    gate->footer(kGateExamples);
    gate->add_option("base", a.base, "What is there: a commit, a folder or a program")->required();
    gate->add_option("head", a.head, "What would come")->required();
    gate->add_option("--scenario", a.scenario, "Rows to measure (default: scenarios/gate.toml)");
    gate->add_option("--set", a.overrides, "Change one value of the scenario: key=value")
        ->allow_extra_args(false);
    gate->add_option("--bar", a.bar, "The loss that matters (default: 5%)");
    gate->add_option("--budget", a.budget, "Time for measuring (default: 18m)");
    gate->add_option("--only", a.only, "counts: what a record costs; times: the scenario's rows")
        ->check(CLI::IsMember({"counts", "times"}));
    gate->add_option("--seed", a.options.seed, "Of orders and payloads (default: 1)");
    gate->add_option("--out", a.options.out, "Directory for comment.md, gate.json and junit.xml");
    gate->add_option("--data", a.options.data, "Where systems keep their data");
    gate->add_option("--repository", a.build.repository, "Of the commits (default: here)");
    gate->add_option("--cache", a.build.cache, "Of built commits (default: build/gate-cache)");
    gate->add_option("--build", a.build.command,
                     "Builds a commit, in its source folder (default: Walrus's own programs)");
    gate->add_flag("--calibrate", a.options.calibrate,
                   "Measure the gate's own errors with equal builds");
    gate->add_flag("--quiet", a.quiet, "Say nothing before the verdict");
}

GateCommand::~GateCommand() = default;

ExitCode GateCommand::run(const Registry& registry, const Terminal& terminal) {
    Arguments& a = *arguments_;
    if (const Status finished = a.finish(); !finished) {
        complain(finished.error());
        return ExitCode::kUsage;
    }
    if (!a.quiet) {
        a.options.on_progress = [](const std::string& line) { fmt::print(stderr, "{}\n", line); };
    }
    const auto subject = a.subject();
    if (!subject) {
        complain(subject.error());
        return subject.error().code == Errc::kIo ? ExitCode::kSetupFailed : ExitCode::kUsage;
    }
    note_signals_instead_of_dying();
    const auto result = run_gate(*subject, registry, a.options);
    if (!result) {
        complain(result.error());
        return result.error().code == Errc::kInvalidArgument ? ExitCode::kUsage
                                                             : ExitCode::kSetupFailed;
    }
    if (terminal.output == Output::kJson) {
        fmt::print("{}\n", gate_json(*result).dump(1));
    } else {
        fmt::print("{}\nWritten to {}: comment.md, gate.json, junit.xml\n", gate_text(*result),
                   a.options.out);
    }
    const bool calibrated = a.options.calibrate && result->end() != GateEnd::kInterrupted &&
                            result->end() != GateEnd::kNothing;
    return calibrated ? ExitCode::kOk : code_of(*result);
}

}  // namespace walrus::harness
