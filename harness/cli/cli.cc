#include "harness/cli/cli.h"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>

#include "harness/cli/benchmark_command.h"
#include "harness/cli/bundle_commands.h"
#include "harness/cli/check_driver_command.h"
#include "harness/cli/commands.h"
#include "harness/cli/doctor.h"
#include "harness/cli/explore_command.h"
#include "harness/cli/gate_command.h"
#include "harness/cli/history_command.h"
#include "harness/cli/prover.h"
#include "harness/cli/replay_command.h"
#include "harness/cli/sweep_command.h"
#include "harness/cli/tool_commands.h"
#include "harness/driver/secrets.h"
#include "harness/driver/settings.h"
#include "harness/driver/shipped_files.h"
#include "harness/runner/child.h"
#include "walrus/base/help_layout.h"
#include "walrus/base/version.h"

namespace walrus::harness {
namespace {

constexpr const char* kExamples = R"(
Examples:
  walrus-harness bench localhost:9092 --rate 10k,max
  walrus-harness sweep --start walrusd --expect 'p99<50ms' --vary brokers=1,3
  walrus-harness doctor
  walrus-harness run scenarios/compare/engine-quick.toml
  walrus-harness report --format html --out page.html BUNDLE
  walrus-harness run scenarios/suites/quick.toml
  walrus-harness run scenarios/known
  walrus-harness explore scenarios/resilience/cluster-transactions.toml --for 10m
  walrus-harness check-driver scenarios/drivers/redis.toml
  walrus-harness replay BUNDLE
  walrus-harness shrink BUNDLE
  walrus-harness judge BUNDLE
  walrus-harness verify BUNDLE
  walrus-harness compare --threshold 5% OLD_BUNDLE NEW_BUNDLE
  walrus-harness gate main HEAD
  walrus-harness history bundles
  walrus-harness SUBCOMMAND --help

Exit codes: 0 ok, 1 failure, 2 usage, 10 regression, 11 inconclusive (too noisy),
12 a system is missing (--require), 13 an expectation was missed, 20 safety violation,
21 liveness violation, 22 setup failed, 130/143 ended by a signal.)";

constexpr const char* kRunExamples = R"(
Examples:
  walrus-harness run scenarios/compare/engine-quick.toml
  walrus-harness run --quick --set 'row.*.workload.payload_bytes=100' FILE.toml
  walrus-harness run --out /tmp/bundle --repetitions 11 --seed 7 FILE.toml
  walrus-harness run --data /mnt/disk/scratch --require FILE.toml
  walrus-harness -o json run --no-gate --quick FILE.toml >result.json
  walrus-harness run --profile scenarios/compare/system-quick.toml
  walrus-harness run --jobs 6 scenarios/suites/quick.toml
  walrus-harness run scenarios/drivers/power-loss.toml --driver-file my-system.toml
  walrus-harness run workload.yaml --driver-file kafka-throughput.yaml --address broker:9092

A repetition that other load on the host disturbed is discarded and repeated. If that happens in
more than a third of the rounds, the system gets no verdict (exit code 11).)";

constexpr const char* kJudgeExamples = R"(
Examples:
  walrus-harness judge BUNDLE                          check every history of a run
  walrus-harness judge BUNDLE/histories/walrusd.jsonl  check one history; allow no anomaly
  walrus-harness judge --scenario scenarios/recovery/wiped.toml HISTORY

Exit codes: 0 passed, 11 invalid or inconclusive, 20 safety violation, 21 liveness violation.)";

constexpr const char* kListExamples = R"(
Examples:
  walrus-harness list
  walrus-harness -o json list)";

constexpr const char* kValidateExamples = R"(
Examples:
  walrus-harness validate scenarios/*/*.toml
  walrus-harness validate --set workload.rate=5k FILE.toml
  walrus-harness -o json validate FILE.toml)";

constexpr const char* kDoctorExamples = R"(
Examples:
  walrus-harness doctor
  walrus-harness doctor --data /mnt/disk/scratch
  walrus-harness -o json doctor

Exit codes: 0 the host is suitable for benchmarks (possibly with warnings), 22 it is not.)";

// Returns the command line as typed, with secrets masked, and words that a shell would change in
// quotes.
std::string join_arguments(int argc, char** argv) {
    std::string line = "walrus-harness";
    for (int i = 1; i < argc; ++i) {
        const std::string word = mask_secret_argument(argv[i]);
        line += word.find_first_of(" <>*") == std::string::npos ? " " + word : " '" + word + "'";
    }
    return line;
}

void add_kafka_workload_options(CLI::App& run, RunArguments& arguments) {
    OmbOptions& omb = arguments.omb;
    run.add_option("--driver-file", omb.driver_file,
                   "Driver file (TOML) whose system replaces those of a fault injection scenario, "
                   "or a Kafka driver file (YAML) for OpenMessaging workloads");
    CLI::Option* address = run.add_option("--address", omb.address,
                                          "Run OpenMessaging workloads on this cluster (default: "
                                          "the driver file's bootstrap.servers)");
    run.add_option("--start", omb.start,
                   "Run OpenMessaging workloads on brokers that the harness starts: walrusd, "
                   "kafka, or both with a comma (default without a driver file: walrusd)")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->excludes(address);
    run.add_option("-F,--config-file", omb.client_file,
                   "Client properties file for OpenMessaging workloads");
    run.add_option("--scale-down", arguments.scale_down,
                   "Divide the rate, backlog, topics and clients of Kafka workloads by this factor")
        ->check(CLI::Range(1, 100'000'000));
    add_worker_options(run, arguments);
    run.add_option("--hosts", arguments.hosts_file,
                   "Hosts file (TOML) with the machines that run the nodes and workers, reached "
                   "through ssh (default: this machine)")
        ->check(CLI::ExistingFile)
        ->excludes("--workers");
}

void add_override_option(CLI::App& command, RunArguments& arguments) {
    command
        .add_option("--set", arguments.overrides,
                    "Override one scenario value, as key=value. In the key, * selects every "
                    "element of a list")
        ->allow_extra_args(false);
}

void add_selection_options(CLI::App& run, RunArguments& arguments) {
    run.add_option("--row", arguments.rows,
                   "Run only the benchmark rows whose names match this shell pattern (repeatable)")
        ->allow_extra_args(false);
    run.add_option("--scenario", arguments.scenario_patterns,
                   "Run only the scenarios of a suite or directory whose names match this shell "
                   "pattern (repeatable)")
        ->allow_extra_args(false);
    run.add_option("--shard", arguments.shard,
                   "Run every Nth scenario, starting with the Kth, as K/N. Use it to divide a "
                   "suite among N jobs");
}

void add_validate(CLI::App& app, RunArguments& arguments) {
    CLI::App* validate =
        app.add_subcommand("validate", "Check scenario files without running them");
    validate->footer(kValidateExamples);
    validate
        ->add_option("scenario", arguments.scenarios,
                     "Scenario files (TOML) or OpenMessaging workloads (YAML)")
        ->required();
    add_override_option(*validate, arguments);
    validate->add_option("--driver-file", arguments.omb.driver_file,
                         "Check the scenarios with this driver file, as 'run' would use it");
}

CLI::App* add_run(CLI::App& app, RunArguments& arguments, bool& quiet) {
    CLI::App* run =
        app.add_subcommand("run", "Run benchmark scenarios, fault injection scenarios or suites");
    run->footer(kRunExamples);
    run->add_option("file", arguments.scenarios,
                    "Scenario or suite files (TOML), directories of scenarios, or OpenMessaging "
                    "workloads (YAML)")
        ->required();
    add_override_option(*run, arguments);
    add_selection_options(*run, arguments);
    run->add_option("--seed", arguments.seed, "Random seed (default: the scenario's seed)");
    run->add_option("--repetitions", arguments.repetitions,
                    "Number of repetitions of each row (default: the scenario's value)")
        ->check(CLI::Range(1, 1000));
    run->add_option("--out", arguments.out,
                    "Directory for the result bundle (default: bundles/<date>-<name>-<seed>)");
    run->add_option("--data", arguments.data,
                    "Data directory for the systems under test. Put it on the disk that you want "
                    "to measure (default: inside the bundle)");
    run->add_option("--jobs", arguments.jobs,
                    "Number of fault injection scenarios to run in parallel (default: 1)")
        ->check(CLI::Range(1, 32));
    run->add_option("--gate-wait", arguments.gate_wait,
                    "Maximum time to wait for an idle host before repeating a disturbed repetition "
                    "(default: 20s)");
    run->add_option(
           "--gate-budget", arguments.gate_budget,
           "Maximum total time for waiting and for repeating disturbed repetitions (default: 150s)")
        ->take_last();  // scripts/compare.sh has one of its own.
    run->add_option("--child-timeout", arguments.child_timeout,
                    "Time that a worker process may run beyond its planned duration before it is "
                    "killed (default: 2m)");
    run->add_flag(
        "--quick", arguments.quick,
        "Use short measurement windows and at most 3 repetitions. Results are indicative only");
    run->add_flag("--require", arguments.require,
                  "Exit with code 12 if a system is not available, instead of skipping it");
    run->add_flag("--keep-disturbed", arguments.keep_disturbed,
                  "Count and label a disturbed repetition that cannot be repeated, instead of "
                  "giving no verdict");
    run->add_flag("--no-gate", arguments.no_gate,
                  "Turn off the noise check and count every repetition. Use it for smoke tests; "
                  "the report is marked");
    run->add_flag("--keep-data", arguments.keep_data,
                  "Keep the local data directories of failed repetitions");
    add_kafka_workload_options(*run, arguments);
    run->add_flag("--profile", arguments.profile,
                  "Record an extra round with perf, and add flame graphs to the report")
        ->excludes("--hosts");
    run->add_flag("--quiet", quiet, "Do not show the progress line");
    return run;
}

void add_judge(CLI::App& app, std::string& history, std::string& expectations) {
    CLI::App* judge =
        app.add_subcommand("judge", "Check the saved history of a fault injection run again");
    judge->footer(kJudgeExamples);
    judge->add_option("path", history, "Bundle directory, or one history file (.jsonl)")
        ->required();
    judge->add_option("--scenario", expectations,
                      "Scenario whose [check] table applies to a single history file");
}

void add_doctor(CLI::App& app, std::string& data) {
    CLI::App* doctor = app.add_subcommand(
        "doctor",
        "Check whether this host is suitable for benchmarks, and which faults it can inject");
    doctor->footer(kDoctorExamples);
    doctor->add_option("--data", data, "Data directory to check (default: the current directory)");
}

// For "walrus-harness dance": what was meant?
std::string unknown_verb(const CLI::App& app) {
    const std::vector<std::string> rest = app.remaining();
    const auto word =
        std::ranges::find_if(rest, [](const std::string& w) { return !w.starts_with('-'); });
    if (word == rest.end() || !app.get_subcommands().empty()) return "";
    std::vector<std::string> names;
    for (const CLI::App* verb : app.get_subcommands([](const CLI::App*) { return true; })) {
        if (!verb->get_group().empty()) names.push_back(verb->get_name());
    }
    const std::vector<std::string_view> known(names.begin(), names.end());
    return fmt::format("unknown subcommand \"{}\"{}", *word, did_you_mean(*word, known));
}

int explain(const CLI::App& app, const CLI::ParseError& error) {
    if (error.get_exit_code() != 0) {
        if (const std::string what = unknown_verb(app); !what.empty()) {
            fmt::print(stderr, "walrus-harness: {}\nRun with --help for more information.\n", what);
            return static_cast<int>(ExitCode::kUsage);
        }
    }
    return app.exit(error) == 0 ? 0 : static_cast<int>(ExitCode::kUsage);
}

ProveJob prove_job(Prover* prover) {
    if (prover == nullptr) return {};
    return [prover](const Registry& registry, const Job& job, std::shared_ptr<void>& held) {
        return prover->do_job(registry, job, held);
    };
}

}  // namespace

int run_command_line(int argc, char** argv, const Registry& registry, Prover* prover,
                     const Environment& environment) {
    CLI::App app(
        "Benchmarks distributed logs, injects faults into them, and checks that no acknowledged "
        "record is lost.",
        "walrus-harness");
    use_help_layout<CLI::Formatter>(app);
    app.footer(kExamples);
    app.require_subcommand(1);
    app.set_version_flag("--version",
                         fmt::format("walrus-harness {} ({})", kVersion, build_commit()));
    Terminal terminal;
    const std::map<std::string, Output> outputs = {{"text", Output::kText},
                                                   {"json", Output::kJson}};
    app.add_option("-o,--output", terminal.output, "Output format: text (default) or json")
        ->transform(CLI::CheckedTransformer(outputs));
    app.fallthrough();

    RunArguments run;
    run.command_line = join_arguments(argc, argv);
    bool quiet = false;
    BenchCommand bench(app, run.command_line, quiet);
    SweepCommand sweep(app, run.command_line, quiet);
    add_run(app, run, quiet);
    ExploreCommand explore(app, run.command_line, quiet);
    ReplayCommands replay(app, run.command_line, quiet);
    const CheckDriverCommand check_driver(app);
    ToolCommands tools(app);
    app.add_subcommand("list", "List the drivers in this build")->footer(kListExamples);
    add_validate(app, run);
    std::string history;
    std::string expectations;
    add_judge(app, history, expectations);
    std::string data = ".";
    add_doctor(app, data);
    const BundleCommands bundles(app, prover);
    GateCommand gate(app, run.command_line);
    const HistoryCommand trends(app);
    app.add_subcommand("child", "")->group("");  // How a run starts its children.

    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        return explain(app, error);
    }
    for (std::string& path : run.scenarios) path = find_shipped_file(path);
    expectations = find_shipped_file(expectations);
    terminal.is_quiet = quiet;
    terminal.progress = !quiet && !environment.dumb_terminal && ::isatty(STDERR_FILENO) == 1;
    terminal.colours =
        !environment.no_colour && !environment.dumb_terminal && ::isatty(STDOUT_FILENO) == 1;
    if (app.got_subcommand("child")) {
        return run_child(registry, prove_job(prover),
                         prover == nullptr ? nullptr : prover->object_store_factory());
    }
    const auto code = [&] {
        if (app.got_subcommand("run")) return run_command(run, registry, prover, terminal);
        if (app.got_subcommand("bench")) return bench.run(registry, terminal);
        if (app.got_subcommand("sweep")) return sweep.run(registry, prover, terminal);
        if (app.got_subcommand("explore")) return explore.run(registry, prover, terminal);
        if (app.got_subcommand("replay") || app.got_subcommand("shrink"))
            return replay.run(registry, prover, terminal);
        if (app.got_subcommand("check-driver")) return check_driver.run(registry, terminal.output);
        if (app.got_subcommand("worker")) return tools.run_worker(registry);
        if (app.got_subcommand("fetch")) return tools.run_fetch(registry, terminal.output);
        if (app.got_subcommand("gate")) return gate.run(registry, terminal);
        if (app.got_subcommand("history")) return trends.run(terminal.output);
        if (app.got_subcommand("list")) return list_command(registry, terminal.output);
        if (app.got_subcommand("doctor")) return doctor_command(data, registry, prover, terminal);
        if (app.got_subcommand("validate")) {
            return validate_command(run, registry, terminal.output);
        }
        if (app.got_subcommand("judge")) {
            if (prover != nullptr) return prover->judge(history, expectations, terminal.output);
            complain(no_prover());
            return ExitCode::kSetupFailed;
        }
        return bundles.run(terminal.output);
    };
    return static_cast<int>(code());
}

}  // namespace walrus::harness
