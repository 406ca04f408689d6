#include "harness/cli/commands.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <thread>
#include <utility>

#include "harness/cli/bundle_claim.h"
#include "harness/cli/explore_command.h"
#include "harness/cli/hosts_option.h"
#include "harness/cli/progress.h"
#include "harness/cli/prover.h"
#include "harness/cli/scenario_selection.h"
#include "harness/driver/external_cluster.h"
#include "harness/driver/settings.h"
#include "harness/gate/gate_row.h"
#include "harness/metrics/paced_clock.h"
#include "harness/profile/profile_report.h"
#include "harness/profile/recorder.h"
#include "harness/report/bundle.h"
#include "harness/report/expectations.h"
#include "harness/report/figures.h"
#include "harness/report/run_summary.h"
#include "harness/report/summary.h"
#include "harness/report/tables.h"
#include "harness/runner/capacity.h"
#include "harness/runner/child_process.h"
#include "harness/runner/runner.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/resilience.h"
#include "harness/scenario/saved_scenario.h"
#include "harness/scenario/scale.h"
#include "harness/worker/worker.h"
#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

Result<Scenario> load(const RunArguments& arguments, const std::string& path,
                      const Registry& registry) {
    auto scenario = load_scenario(path, arguments.overrides, arguments.omb);
    if (!scenario) return scenario;
    WALRUS_RETURN_IF_ERROR(select_rows(*scenario, arguments.rows));
    scale_down(*scenario, arguments.scale_down);
    if (arguments.seed) scenario->seed = *arguments.seed;
    if (arguments.quick) make_quick(*scenario);
    if (arguments.repetitions) scenario->repetitions = *arguments.repetitions;
    WALRUS_RETURN_IF_ERROR(check_against(*scenario, registry));
    WALRUS_RETURN_IF_ERROR(check_hosts_option(arguments.hosts_file, *scenario));
    return scenario;
}

// Drivers the scenario needs and this build lacks, with the reason.
std::vector<std::string> missing_drivers(const std::vector<SystemSpec>& systems,
                                         const Registry& registry) {
    std::vector<std::string> missing;
    for (const SystemSpec& system : systems) {
        if (const Status present = check_present(system, registry); !present) {
            missing.push_back(fmt::format("{}: {}", system.name, present.error().message));
        }
    }
    return missing;
}

// Returns --out, or a new directory that `claim` then holds.
std::string bundle_directory(const RunArguments& arguments, const std::string& name,
                             std::uint64_t seed, std::optional<BundleClaim>& claim) {
    if (!arguments.out.empty() && arguments.scenarios.size() <= 1) return arguments.out;
    const auto seconds = static_cast<std::time_t>(machine_clock().wall_ms() / 1000);
    const std::string base = arguments.out.empty() ? "bundles" : arguments.out;
    claim.emplace(fmt::format("{}/{:%Y%m%d-%H%M%S}-{}-{}", base, fmt::gmtime(seconds), name, seed));
    return claim->directory();
}

bool any_without_verdict(const RunResult& result) {
    return std::ranges::any_of(result.rows, [](const RowResult& row) {
        return std::ranges::any_of(row.systems,
                                   [](const SystemResult& s) { return !s.no_verdict.empty(); });
    });
}

// The worst thing that happened decides.
ExitCode verdict_of(const RunResult& result, const std::vector<Line>& lines) {
    if (exit_code_of_signal() != ExitCode::kOk) return exit_code_of_signal();
    const auto any = [&](auto predicate) { return std::ranges::any_of(lines, predicate); };
    if (any([](const Line& line) { return line.anomalies > 0; })) return ExitCode::kSafetyViolation;
    if (!result.complete) return ExitCode::kSetupFailed;
    if (any(has_errors)) return ExitCode::kFailure;
    if (any([](const Line& line) { return line.class_mismatch; })) return ExitCode::kFailure;
    if (any_without_verdict(result)) return ExitCode::kInconclusive;
    if (std::ranges::all_of(lines, [](const Line& line) { return line.repetitions == 0; })) {
        return ExitCode::kFailure;
    }
    const auto outcomes = check_expectations(result, lines);
    const auto is_missed = [](const auto& each) { return !each.met && !each.is_client_bound; };
    if (std::ranges::any_of(outcomes, is_missed)) return ExitCode::kExpectationMissed;
    if (!std::ranges::all_of(outcomes, &ExpectationOutcome::met)) return ExitCode::kInconclusive;
    return any(&Line::is_unverified) ? ExitCode::kInconclusive : ExitCode::kOk;
}

// The first system without a verdict and how many more there are; the tables name them all.
void complain_about_no_verdict(const RunResult& result) {
    std::size_t count = 0;
    std::string first;
    for (const RowResult& row : result.rows) {
        for (const SystemResult& system : row.systems) {
            if (system.no_verdict.empty() || ++count > 1) continue;
            first = fmt::format("{} / {}: {}", row.row.name, system.system, system.no_verdict);
        }
    }
    if (count == 0) return;
    const std::string more = count == 1 ? "" : fmt::format(" (and {} more)", count - 1);
    fmt::print(stderr, "walrus-harness: no verdict: {}{}\n", first, more);
}

// What the terminal must be told even when it prints JSON.
void complain_about(const RunResult& result, const std::string& bundle) {
    complain_about_no_verdict(result);
    if (noted_signal() == 0) {
        if (!result.complete) fmt::print(stderr, "walrus-harness: {}\n", result.notes.back());
        return;
    }
    fmt::print(stderr,
               "walrus-harness: interrupted by signal {} ({}): the results so far are in {}{}\n",
               noted_signal(), ::sigdescr_np(noted_signal()), bundle,
               result.complete ? "" : ", marked incomplete");
}

// Leaves `value_ns` alone when `text` is empty.
Status take_duration(const char* option, const std::string& text, std::uint64_t& value_ns) {
    if (text.empty()) return {};
    const auto parsed = parse_duration_ns(text);
    if (!parsed) {
        return Error{Errc::kInvalidArgument, fmt::format("{}: {}", option, parsed.error().message)};
    }
    value_ns = *parsed;
    return {};
}

Result<RunOptions> options_of(const RunArguments& arguments, const std::string& name,
                              std::uint64_t seed, std::optional<BundleClaim>& claim) {
    RunOptions options;
    options.executable = std::filesystem::read_symlink("/proc/self/exe");
    options.bundle_directory = bundle_directory(arguments, name, seed, claim);
    options.data_directory = arguments.data;
    options.command_line = arguments.command_line;
    options.hosts_file = arguments.hosts_file;
    options.quick = arguments.quick;
    options.keep_data = arguments.keep_data;
    options.profile = arguments.profile;
    options.gate.enabled = !arguments.no_gate;
    options.gate.keep_disturbed = arguments.keep_disturbed;
    std::uint64_t child_timeout_ns = options.child_slack_ms * 1'000'000;
    WALRUS_RETURN_IF_ERROR(
        take_duration("--child-timeout", arguments.child_timeout, child_timeout_ns));
    options.child_slack_ms = std::max<std::uint64_t>(1, child_timeout_ns / 1'000'000);
    WALRUS_RETURN_IF_ERROR(take_duration("--gate-wait", arguments.gate_wait, options.gate.wait_ns));
    WALRUS_RETURN_IF_ERROR(
        take_duration("--gate-budget", arguments.gate_budget, options.gate.budget_ns));
    if (arguments.workers.empty()) return options;
    auto token = read_worker_token(arguments.token_file);
    if (!token) return std::move(token).error();
    options.workers = {.addresses = arguments.workers, .token = std::move(*token)};
    return options;
}

// Workers run only Kafka workloads, and cannot reach brokers on this machine's loopback address.
Status check_workers_can_run(const Scenario& scenario) {
    for (const Row& row : scenario.rows) {
        for (const std::string& name : row.systems) {
            const Settings settings =
                merged_settings(scenario.find_system(name)->settings, row.settings);
            if (row.workload.stream.enabled() && !external_address(settings).empty()) continue;
            return Error{Errc::kInvalidArgument,
                         fmt::format("--workers needs a Kafka workload and a system with the "
                                     "setting address, but row \"{}\" with system {} is not one",
                                     row.name, name)};
        }
    }
    return {};
}

// Runs and reports one benchmark, and stores its result and its report's path in `finished`.
ExitCode run_one(const RunArguments& arguments, const Scenario& scenario, const Registry& registry,
                 const Terminal& terminal, FinishedRun& finished, Prover* prover) {
    std::optional<BundleClaim> claim;
    auto options = options_of(arguments, scenario.name, scenario.seed, claim);
    Status usable = options ? Status() : options.error();
    if (usable && !arguments.workers.empty()) usable = check_workers_can_run(scenario);
    if (!usable) {
        complain(usable.error());
        return ExitCode::kUsage;
    }
    if (prover == nullptr && std::ranges::any_of(scenario.rows, &Row::has_object_store)) {
        complain(
            {Errc::kUnsupported, "cannot run a row with object_store: " + no_prover().message});
        return ExitCode::kSetupFailed;
    }
    if (prover != nullptr) options->make_testbed = prover->testbed_factory();
    const std::string& data = options->data_directory;
    HostWorkers host_workers;
    Status fits = arguments.profile ? check_perf() : Status();
    if (fits) fits = host_workers.start(*options);
    if (fits) {
        fits = check_capacity(scenario,
                              machine_capacity(data.empty() ? options->bundle_directory : data,
                                               options->workers.addresses.size()));
    }
    if (!fits) {
        complain(fits.error());
        return ExitCode::kSetupFailed;
    }
    SystemRandom random;
    Terminal with_lines = terminal;
    with_lines.progress_lines = !terminal.is_quiet;
    const bool is_cell = terminal.cell_progress != nullptr;
    const auto result =
        run_scenario(scenario, registry, *options, random,
                     is_cell ? terminal.cell_progress : make_progress_sink(with_lines));
    if (terminal.progress) fmt::print(stderr, "\r\033[K");
    if (!result) {
        complain(result.error());
        return ExitCode::kSetupFailed;
    }
    if (const Status ended = host_workers.finish(options->bundle_directory); !ended)
        complain(ended.error());
    const std::vector<Line> lines = summarise(*result);
    const auto profiles = load_profiles(options->bundle_directory).value_or(std::vector<Profile>());
    const ReportAppendix appendix = profile_appendix(profiles);
    if (!is_cell && terminal.output == Output::kJson) {
        fmt::print("{}\n", result_with_limits(*result, lines).dump(1));
    } else if (!is_cell) {
        fmt::print("{}{}", render_tables(*result, lines), appendix.text);
    }
    if (const Status saved = save_benchmark_files(scenario, options->bundle_directory); !saved)
        complain(saved.error());
    Status reported = write_report(options->bundle_directory, appendix);
    finished.result = *result;
    if (reported) finished.report_path = options->bundle_directory + "/report.html";
    if (reported && !is_cell && terminal.output == Output::kText) {
        fmt::print("report: {}\n", finished.report_path);
    }
    std::fflush(stdout);
    if (reported && noted_signal() == 0) reported = check_all_recorded(profiles);
    if (!reported) complain(reported.error());
    if (!is_cell) complain_about(*result, options->bundle_directory);
    const ExitCode verdict = verdict_of(*result, lines);
    return reported || verdict != ExitCode::kOk ? verdict : ExitCode::kFailure;
}

// Which of two scenarios' codes the program ends with.
ExitCode worse(ExitCode a, ExitCode b) {
    constexpr std::array kMildestFirst = {ExitCode::kOk,
                                          ExitCode::kInconclusive,
                                          ExitCode::kExpectationMissed,
                                          ExitCode::kFailure,
                                          ExitCode::kUsage,
                                          ExitCode::kSetupFailed,
                                          ExitCode::kLivenessViolation,
                                          ExitCode::kSafetyViolation,
                                          ExitCode::kInterrupted,
                                          ExitCode::kTerminated};
    const auto rank = [&](ExitCode code) { return std::ranges::find(kMildestFirst, code); };
    return rank(a) > rank(b) ? a : b;
}

// What a file asks for: one of the two.
struct Task {
    std::optional<Scenario> measure;
    std::optional<ProofTask> proof;
    std::string why_only_explore = {};  // Why `run` rejects a scenario that `explore` accepts.
};

Result<Task> load_task(const RunArguments& arguments, const std::string& path, DocumentKind kind,
                       const Registry& registry) {
    Task task;
    if (kind == DocumentKind::kMeasure) {
        auto scenario = load(arguments, path, registry);
        if (!scenario) return std::move(scenario).error();
        task.measure = std::move(*scenario);
        return task;
    }
    if (kind == DocumentKind::kDriver) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("{0} is a driver file, not a scenario; to test its system, run "
                                 "scenarios/drivers/kill.toml with --driver-file {0}",
                                 path)};
    }
    std::vector<Override> overrides = arguments.overrides;
    OmbOptions omb = arguments.omb;
    if (omb.driver_file.ends_with(".toml")) {
        overrides.insert(overrides.begin(),
                         replace_systems_with(std::exchange(omb.driver_file, "")));
    }
    if (omb != OmbOptions{} || arguments.scale_down > 1 || !arguments.workers.empty() ||
        !arguments.rows.empty() || arguments.profile) {
        return Error{
            Errc::kInvalidArgument,
            path +
                ": the options for OpenMessaging workloads, --profile, --row, --scale-down and "
                "--workers do not apply to a fault injection scenario"};
    }
    auto proof = load_resilience(path, overrides);
    if (!proof) return std::move(proof).error();
    WALRUS_RETURN_IF_ERROR(check_secrets_supplied(*proof));
    WALRUS_RETURN_IF_ERROR(check_hosts_option(arguments.hosts_file, proof->scenario));
    if (arguments.seed) proof->scenario.seed = *arguments.seed;
    if (const Status runnable = check_against(proof->scenario, registry); !runnable) {
        // A scenario with faults is meant for `run`, because `explore` draws its own.
        if (!proof->scenario.faults.empty()) return runnable.error();
        WALRUS_RETURN_IF_ERROR(check_explorable(proof->scenario, registry));
        task.why_only_explore = runnable.error().message;
    }
    task.proof = std::move(*proof);
    return task;
}

Result<std::vector<Task>> load_tasks(const RunArguments& given,
                                     const std::vector<SuiteEntry>& entries,
                                     const Registry& registry) {
    std::vector<Task> tasks;
    for (const auto& [path, overrides] : entries) {
        RunArguments arguments = given;
        arguments.overrides.insert(arguments.overrides.begin(), overrides.begin(), overrides.end());
        const auto kind = document_kind(path);
        if (!kind) return kind.error();
        if (*kind == DocumentKind::kSuite) {
            return Error{Errc::kInvalidArgument, path + ": a suite cannot include another suite"};
        }
        auto task = load_task(arguments, path, *kind, registry);
        if (!task) return std::move(task).error();
        if (!task->why_only_explore.empty()) {
            return Error{
                Errc::kInvalidArgument,
                fmt::format("{}; to check its crash points, use: walrus-harness explore {}",
                            task->why_only_explore, path)};
        }
        tasks.push_back(std::move(*task));
    }
    return tasks;
}

const std::string& name_of(const Task& task) {
    return task.measure ? task.measure->name : task.proof->scenario.name;
}

Result<std::vector<Task>> select_tasks(std::vector<Task> tasks, const RunArguments& arguments) {
    std::vector<std::string> names(tasks.size());
    std::ranges::transform(tasks, names.begin(), [](const Task& task) { return name_of(task); });
    const auto positions = select_scenarios(names, arguments);
    if (!positions) return positions.error();
    std::vector<Task> selected;
    selected.reserve(positions->size());
    for (const std::size_t position : *positions) selected.push_back(std::move(tasks[position]));
    return selected;
}

ProofEnd run_task(const RunArguments& arguments, const Task& task, const Registry& registry,
                  Prover* prover, const Terminal& terminal, std::vector<FinishedRun>& benchmarks) {
    if (task.measure) {
        // Benchmarks never run in parallel, so the list needs no lock.
        FinishedRun& finished = benchmarks.emplace_back(FinishedRun{.name = name_of(task)});
        const ExitCode code =
            run_one(arguments, *task.measure, registry, terminal, finished, prover);
        finished.exit_code = static_cast<int>(code);
        return {.code = code};
    }
    std::optional<BundleClaim> claim;
    const auto options = options_of(arguments, name_of(task), task.proof->scenario.seed, claim);
    if (options) return prover->run(*task.proof, registry, *options, terminal);
    complain(options.error());
    return {.code = ExitCode::kUsage};
}

// How each task ended, in their order; without a value: a signal came first.
std::vector<std::optional<ProofEnd>> run_tasks(const RunArguments& arguments,
                                               const std::vector<Task>& tasks,
                                               const Registry& registry, Prover* prover,
                                               Terminal terminal,
                                               std::vector<FinishedRun>& benchmarks) {
    std::vector<std::optional<ProofEnd>> ends(tasks.size());
    std::atomic<std::size_t> next{0};
    const auto work = [&] {
        for (std::size_t i = next++; i < tasks.size() && noted_signal() == 0; i = next++) {
            ends[i] = run_task(arguments, tasks[i], registry, prover, terminal, benchmarks);
        }
    };
    terminal.progress = terminal.progress && arguments.jobs == 1;  // One line is for one scenario.
    std::vector<std::jthread> helpers;
    for (std::uint32_t job = 1; job < arguments.jobs; ++job) helpers.emplace_back(work);
    work();
    for (std::jthread& helper : helpers) helper.join();
    return ends;
}

// A program that is not installed does not make the file invalid.
Result<std::string> validate_driver_file(const std::string& path, const Registry& registry) {
    const auto system = load_driver_file(path);
    const auto driver = system ? registry.find(system->driver) : system.error();
    if (!driver) return driver.error();
    const auto offered = (*driver)->capabilities(system->settings);
    if (offered || offered.error().code == Errc::kUnsupported) return std::string("a driver file");
    return Error{offered.error().code, fmt::format("{}: {}", path, offered.error().message)};
}

// What is in it: "3 rows, 2 systems".
Result<std::string> validate_file(const RunArguments& arguments, const std::string& path,
                                  const Registry& registry) {
    const auto kind = document_kind(path);
    if (!kind) return kind.error();
    if (*kind == DocumentKind::kSuite) {
        const auto suite = load_suite(path);
        if (!suite) return suite.error();
        if (const auto tasks = load_tasks(arguments, suite->scenarios, registry); !tasks)
            return tasks.error();
        return fmt::format("{} scenarios", suite->scenarios.size());
    }
    if (*kind == DocumentKind::kDriver && !arguments.overrides.empty())
        return Error{Errc::kInvalidArgument,
                     path + ": --set applies to scenarios, not to driver files"};
    if (*kind == DocumentKind::kDriver) return validate_driver_file(path, registry);
    const auto task = load_task(arguments, path, *kind, registry);
    if (!task && *kind == DocumentKind::kMeasure &&
        task.error().message.find("{side}") != std::string::npos) {
        auto gated = load_scenario(path, arguments.overrides, arguments.omb);
        if (!gated) return gated.error();
        const Build any_build{.typed = "", .commit = "", .place = "/SIDE"};
        for (SystemSpec& system : gated->systems)
            system = system_on(system, any_build).value_or(system);
        WALRUS_RETURN_IF_ERROR(check_against(*gated, registry));
        return std::string("only for gate, which replaces {side}");
    }
    if (!task) return task.error();
    if (!task->why_only_explore.empty())
        return fmt::format("only for explore; run rejects it: {}", task->why_only_explore);
    if (task->measure && task->measure->rows.size() == 1 &&
        task->measure->rows.front().workload.stream.enabled()) {
        return describe(task->measure->rows.front().workload);
    }
    if (task->measure) {
        return fmt::format("{} rows, {} systems", task->measure->rows.size(),
                           task->measure->systems.size());
    }
    const ResilienceScenario& scenario = task->proof->scenario;
    return fmt::format("{} faults, {} systems", due_faults(scenario).size(),
                       scenario.systems.size());
}

// Several scenarios, one line each.
void print_summary(const std::vector<Task>& tasks,
                   const std::vector<std::optional<ProofEnd>>& ends) {
    std::vector<std::vector<std::string>> rows = {{"scenario", "exit code"}};
    for (std::size_t i = 0; i < ends.size(); ++i) {
        if (!ends[i]) continue;
        const std::string code = fmt::format("{}", static_cast<int>(ends[i]->code));
        rows.push_back({name_of(tasks[i]), ends[i]->skipped ? "skipped" : code});
    }
    fmt::print("{}", align_columns(rows, 1));
}

// Writes the reports that cover all scenarios of the command.
Status report_together(Prover& prover, const std::vector<std::string>& paths,
                       const std::vector<std::optional<ProofEnd>>& ends,
                       const std::string& directory, Output output) {
    std::vector<MatrixRow> matrix;
    std::vector<LossCell> losses;
    for (const auto& end : ends) {
        if (end && end->row) matrix.push_back(*end->row);
        if (end) losses.insert(losses.end(), end->losses.begin(), end->losses.end());
    }
    WALRUS_RETURN_IF_ERROR(prover.report_suite(paths, ends, directory, output));
    if (!matrix.empty()) WALRUS_RETURN_IF_ERROR(prover.report_matrix(matrix, directory, output));
    if (losses.empty()) return {};
    // The directory of a single scenario is its bundle, whose manifest is already written.
    return prover.report_losses(losses, ends.size() > 1 ? directory : "", output);
}

// Returns the worst exit code.  A scenario that was skipped or never started is no success.
ExitCode worst_of(const std::vector<std::optional<ProofEnd>>& ends) {
    ExitCode worst = ends.empty() ? ExitCode::kInconclusive : ExitCode::kOk;
    for (const auto& end : ends) worst = worse(worst, end ? end->code : exit_code_of_signal());
    return worst;
}

}  // namespace

void complain(const Error& error) {
    fmt::print(stderr, "walrus-harness: {}\n", error.message);
}

ExitCode exit_code_of_signal() {
    if (noted_signal() == SIGINT) return ExitCode::kInterrupted;
    return noted_signal() == SIGTERM ? ExitCode::kTerminated : ExitCode::kOk;
}

ExitCode run_benchmark(const RunArguments& arguments, const Scenario& scenario,
                       const Registry& registry, const Terminal& terminal, Prover* prover) {
    FinishedRun finished;
    return run_one(arguments, scenario, registry, terminal, finished, prover);
}

ExitCode benchmark_exit_code(const RunResult& result) {
    return verdict_of(result, summarise(result));
}

Error no_prover() {
    return {Errc::kUnsupported,
            "this walrus-harness was built without fault injection (WALRUS_HARNESS_PROOFS=OFF); "
            "build it with `cmake --workflow --preset release`"};
}

ExitCode run_command(const RunArguments& given, const Registry& registry, Prover* prover,
                     const Terminal& terminal) {
    RunArguments arguments = given;
    const auto entries = expand_suites(given.scenarios);
    if (!entries) {
        complain(entries.error());
        return ExitCode::kUsage;
    }
    arguments.scenarios.clear();
    for (const SuiteEntry& entry : *entries) arguments.scenarios.push_back(entry.path);
    // All scenarios are checked before the first one runs.
    auto tasks = load_tasks(arguments, *entries, registry);
    if (tasks) tasks = select_tasks(std::move(*tasks), given);
    if (!tasks) {
        complain(tasks.error());
        return ExitCode::kUsage;
    }
    const auto proves = [](const Task& task) { return task.proof.has_value(); };
    if (prover == nullptr && std::ranges::any_of(*tasks, proves)) {
        complain(no_prover());
        return ExitCode::kSetupFailed;
    }
    for (const Task& task : *tasks) {
        const std::vector<std::string> missing = missing_drivers(
            task.measure ? task.measure->systems : task.proof->scenario.systems, registry);
        for (const std::string& what : missing) {
            fmt::print(stderr, "walrus-harness: skipped: {}\n", what);
        }
        if (!missing.empty() && arguments.require) {
            fmt::print(stderr, "walrus-harness: --require: nothing was run\n");
            return ExitCode::kComparatorMissing;
        }
    }
    if (given.jobs > 1 && !std::ranges::all_of(*tasks, proves)) {
        complain({Errc::kInvalidArgument,
                  "--jobs applies only to fault injection scenarios, because parallel benchmarks "
                  "would disturb each other"});
        return ExitCode::kUsage;
    }
    note_signals_instead_of_dying();
    std::vector<FinishedRun> benchmarks;
    const auto ends = run_tasks(arguments, *tasks, registry, prover, terminal, benchmarks);
    // A signal between two scenarios is in neither one's exit code.
    const ExitCode worst = worse(worst_of(ends), exit_code_of_signal());
    const bool is_selection = !given.shard.empty() || !given.scenario_patterns.empty();
    if ((ends.size() > 1 || is_selection) && terminal.output == Output::kText) {
        if (std::ranges::any_of(*tasks, proves)) print_summary(*tasks, ends);
        if (!benchmarks.empty()) fmt::print("{}", render_run_summary(benchmarks));
    }
    if (prover == nullptr) return worst;
    const std::string directory = arguments.out.empty() ? "bundles" : arguments.out;
    const Status told = report_together(*prover, given.scenarios, ends, directory, terminal.output);
    if (told) return worst;
    complain(told.error());
    return worse(worst, ExitCode::kFailure);
}

ExitCode validate_command(const RunArguments& arguments, const Registry& registry, Output output) {
    nlohmann::json documents = nlohmann::json::array();
    ExitCode code = ExitCode::kOk;
    for (const std::string& path : arguments.scenarios) {
        const auto what = validate_file(arguments, path, registry);
        if (!what) code = ExitCode::kUsage;
        if (output == Output::kJson) {
            documents.push_back({{"path", path},
                                 {"ok", what.has_value()},
                                 {"summary", what.value_or("")},
                                 {"problems", what ? "" : what.error().message}});
        } else if (!what) {
            complain(what.error());
        } else {
            fmt::print("{}: ok ({})\n", path, *what);
        }
    }
    if (output == Output::kJson) fmt::print("{}\n", documents.dump(1));
    return code;
}

}  // namespace walrus::harness
