#include "harness/resilience/explore/explorer.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "harness/driver/external_cluster.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/settings.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/crash_points/crash_job.h"
#include "harness/resilience/explore/crash_report.h"
#include "harness/resilience/explore/crash_stage.h"
#include "harness/resilience/explore/fault_schedule.h"
#include "harness/resilience/explore/operation_choice.h"
#include "harness/resilience/explore/search_budget.h"
#include "harness/resilience/explore/shrinker.h"
#include "harness/resilience/fault/fault.h"
#include "harness/resilience/faultfs/private_mounts.h"
#include "harness/runner/child_process.h"
#include "harness/scenario/toml_text.h"
#include "harness/scenario/without_faults.h"

namespace walrus::harness {
namespace {

struct FaultChoice {
    std::vector<FaultKind> kinds;
    // The default faults that cannot be injected on this host, each with the reason.
    std::vector<std::string> unavailable;
    // The default faults that do not apply to this scenario, each with the reason.
    std::vector<std::string> inapplicable;
    OperatorPlan operator_plan;
    UserOperations operations;  // `kinds` has kCommand once for each of them.
    bool may_add_disk = false;  // Runs may give each broker a second disk, to move replicas to.
};

// A scenario without faults, to which runs add their schedules.
struct BaseScenario {
    std::string text;
    LoadShape load;
};

bool needs_proxy(FaultKind kind) {
    return kind == FaultKind::kSlow || kind == FaultKind::kDelayConnection;
}

// Returns why the fault could not take effect or could not be survived in this scenario, or "".
std::string_view why_inapplicable(FaultKind kind, const ResilienceScenario& scenario,
                                  const SystemSpec& system) {
    const std::uint32_t replicas = replicas_of(scenario, system);
    if (needs_namespaces(kind) && scenario.network == NetworkKind::kProxy)
        return "the scenario's network is a proxy";
    if (is_object_store_fault(kind) && !scenario.has_object_store)
        return "the scenario has no object store";
    if (kind == FaultKind::kCorrupt && scenario.has_object_store)
        return "older records may have left the disks for the object store";
    if (is_permanent(kind) && replicas < 3) return "the records have fewer than three replicas";
    if (kind == FaultKind::kThrottleLink && replicas == 1 && nodes_of(system) > 1)
        return "the records are not replicated";
    if (kind == FaultKind::kCorrupt &&
        SettingsReader(system.settings).text("compression", "none") != "none")
        return "compressed records cannot be found on disk";
    if (kind == FaultKind::kDiskFull && scenario.disks > 1) return "the nodes have several disks";
    if (kind == FaultKind::kDiskFull && scenario.disk_bytes == 0 && nodes_of(system) > 1)
        return "a cluster needs the scenario key disk, which sizes each node's disk in memory";
    if (least_nodes_to_cut(kind) > 0 && system.settings.contains("library"))
        return "a library has no network";
    const auto uses_names = [](const auto& setting) {
        return setting.second.find("{hostname}") != std::string::npos;
    };
    if (kind == FaultKind::kSlowDns && system.driver == "command" &&
        std::ranges::none_of(system.settings, uses_names))
        return "the driver file does not use {hostname}";
    return "";
}

LoadShape load_shape(const ResilienceScenario& scenario, const SystemSpec& system) {
    const ResilienceLoad& load = scenario.load;
    // With few partitions, a disk may hold none of them.
    const bool fills_disks = load.partition_count() >= scenario.disks * nodes_of(system);
    return {.bytes_per_s = load.rate_per_s * mean_payload_bytes(load) *
                           (100 - load.stream.compressible_percent) / 100,
            .busy_disks = fills_disks ? scenario.disks : 1};
}

// Adds the user's operations to the choice, unless `names` is a list of faults without "command".
Status add_operations(const ProofTask& task, const SystemSpec& system,
                      const std::vector<std::string>& names, FaultChoice& choice) {
    if (!names.empty() && std::ranges::count(names, fault_name(FaultKind::kCommand)) == 0)
        return {};
    auto operations = read_user_operations(task, system);
    if (!operations) return std::move(operations).error();
    if (operations->all.empty() && !names.empty()) {
        return Error{Errc::kInvalidArgument,
                     "--faults: command needs a [[fault]] with kind = \"command\" in the scenario "
                     "or in the driver file"};
    }
    if (!operations->all.empty() && names.empty() &&
        !check_of(task.scenario.check, system.name).expect.empty()) {
        choice.inapplicable.emplace_back(
            "command, because the scenario expects anomalies from its faults; name it in --faults");
        return {};
    }
    choice.operations = std::move(*operations);
    choice.kinds.insert(choice.kinds.end(), choice.operations.all.size(), FaultKind::kCommand);
    return {};
}

// Returns the kinds of fault to draw from.  Fails if the user names one that cannot be drawn.
Result<FaultChoice> kinds_to_draw(const ProofTask& task, const SystemSpec& system,
                                  const ExploreOptions& limits) {
    const ResilienceScenario& scenario = task.scenario;
    const std::vector<std::string>& names = limits.faults;
    const auto plan = choose_operations(scenario, system, limits);
    if (!plan) return plan.error();
    FaultChoice choice;
    choice.operator_plan = *plan;
    choice.may_add_disk = std::ranges::count(plan->kinds, OperationKind::kMove) > 0 &&
                          system.driver != "command" && scenario.disk_bytes == 0;
    std::vector<FaultKind>& kinds = choice.kinds;
    if (names.empty()) {
        kinds = survivable_faults(durability_of(scenario, system), nodes_of(system));
        if (plan->is_active())
            std::ranges::copy(membership_changes(scenario, system), std::back_inserter(kinds));
        if (scenario.network == NetworkKind::kProxy) kinds.push_back(FaultKind::kSlow);
        if (scenario.has_object_store)
            kinds.insert(kinds.end(), {FaultKind::kSlowObjectStore, FaultKind::kFailObjectStore,
                                       FaultKind::kCutObjectStore});
        // The clock library cannot reach every program, so a user's own system gets no clock
        // faults.
        if (system.driver == "command") std::erase_if(kinds, is_clock_fault);
        std::erase_if(kinds, [&](FaultKind kind) {
            if (const auto reason = why_inapplicable(kind, scenario, system); !reason.empty()) {
                choice.inapplicable.push_back(
                    fmt::format("{}, because {}", fault_name(kind), reason));
                return true;
            }
            const Status present =
                kind == FaultKind::kDiskFull ? check_private_mounts() : check_host_can_inject(kind);
            if (present) return false;
            choice.unavailable.push_back(
                fmt::format("{}: {}", fault_name(kind), present.error().message));
            return true;
        });
    }
    for (const std::string& name : names) {
        const auto kind = parse_fault_kind(name);
        if (!kind) return Error{Errc::kInvalidArgument, "--faults: " + kind.error().message};
        if (*kind == FaultKind::kCommand) continue;
        if (least_nodes(*kind) > nodes_of(system)) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("--faults: {} cannot be drawn for a system of {} node(s)",
                                     name, nodes_of(system))};
        }
        if (const auto reason = why_inapplicable(*kind, scenario, system); !reason.empty()) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("--faults: {} cannot be drawn, because {}", name, reason)};
        }
        kinds.push_back(*kind);
    }
    WALRUS_RETURN_IF_ERROR(add_operations(task, system, names, choice));
    if (std::ranges::any_of(kinds, needs_proxy) && std::ranges::any_of(kinds, needs_namespaces)) {
        return Error{Errc::kInvalidArgument,
                     "--faults: some of these faults need a proxy and others need namespaces; "
                     "explore them separately"};
    }
    return choice;
}

// Returns the names of the built-in faults, and the labels of the user's operations.
std::vector<std::string> fault_names(const FaultChoice& choice) {
    std::vector<std::string> names;
    for (const FaultKind kind : choice.kinds)
        if (kind != FaultKind::kCommand) names.emplace_back(fault_name(kind));
    for (const UserOperation& operation : choice.operations.all) names.push_back(operation.label);
    return names;
}

class Explorer {
public:
    Explorer(const ResilienceScenario& scenario, FaultChoice choice,
             std::vector<BaseScenario> bases, const ExploreOptions& limits,
             const Registry& registry, const RunOptions& options, const Terminal& terminal)
        : scenario_(scenario),
          unavailable_(std::move(choice.unavailable)),
          untried_(fault_names(choice)),
          command_directory_(choice.operations.directory),
          operator_plan_(std::move(choice.operator_plan)),
          may_add_disk_(choice.may_add_disk),
          bases_(std::move(bases)),
          limits_(limits),
          runner_{scenario.path, registry, options, terminal} {}

    // Runs schedules until one fails, and shrinks that.  Fails if a run could not be set up.
    Status search(ScheduleDrawer& drawer, std::uint64_t end_ns) {
        while (runs_ < limits_.max_runs && noted_signal() == 0 &&
               (runs_ == 0 || clock_.monotonic_ns() < end_ns)) {
            const std::uint64_t seed = (limits_.seed + runs_) & INT64_MAX;
            const FaultSchedule schedule = drawer.next(base_of(seed).load);
            auto task = runner_.parse(scenario_text(schedule, seed));
            if (!task) return std::move(task).error();
            auto trial = runner_.run(std::move(*task), fmt::format("run-{}", runs_ + 1));
            if (noted_signal() != 0) break;
            if (!trial) return std::move(trial).error();
            ++runs_;
            const FailureSignature signature(trial->run.judgement);
            if (signature.outcome == ProofOutcome::kPassed) {
                ++passed_;
                note_tried(schedule, trial->run.history);
            }
            if (!signature.is_violation()) continue;
            failure_.emplace(runner_, ShrinkOptions{.duration_ns = limits_.shrink_ns}, signature,
                             fmt::format("walrus-harness explore found this {} with --seed {}.",
                                         signature.text(), limits_.seed));
            return failure_->shrink(std::move(*trial));
        }
        return {};
    }

    // Adds the result to `document` if the output is JSON, and otherwise prints it.
    void report(nlohmann::json& document) const {
        if (runner_.terminal.output == Output::kJson) return document.update(result_json());
        fmt::print("{} of {} runs passed, with --seed {}.\n", passed_, runs_, limits_.seed);
        const std::uint64_t unproven = runs_ - passed_ - (failure_ ? 1 : 0);
        if (unproven > 0) {
            fmt::print("{} of the runs proved nothing. See the reports in {}.\n", unproven,
                       runner_.options.bundle_directory);
        }
        if (!unavailable_.empty()) {
            fmt::print(
                "The search is incomplete, because {} kinds of fault are unavailable. Use --faults "
                "to choose among the others.\n",
                unavailable_.size());
        }
        if (!failure_ && !untried_.empty()) {
            fmt::print("These faults were not tried, or only in runs that proved nothing: {}.\n",
                       fmt::join(untried_, ", "));
        }
        if (failure_) fmt::print("{}", failure_->text());
    }

    ExitCode exit_code() const {
        if (failure_) return failure_->exit_code();
        if (noted_signal() != 0) return exit_code_of_signal();
        return passed_ == runs_ && unavailable_.empty() && untried_.empty()
                   ? ExitCode::kOk
                   : ExitCode::kInconclusive;
    }

    std::uint64_t runs() const { return runs_; }
    std::size_t untried_count() const { return untried_.size(); }

private:
    // Marks the kinds as tried that a passed run has really injected.
    void note_tried(const FaultSchedule& schedule, const History& history) {
        for (const DrawnFault& fault : schedule) {
            if (std::ranges::count(history.faults, fault_name(fault.kind), &FaultRecord::kind) > 0)
                std::erase(untried_, fault.label.empty() ? fault_name(fault.kind)
                                                         : std::string_view(fault.label));
        }
    }

    const BaseScenario& base_of(std::uint64_t seed) const {
        return bases_[(seed - limits_.seed) % bases_.size()];
    }

    std::string scenario_text(const FaultSchedule& schedule, std::uint64_t seed) const {
        const auto has = [&](const auto& predicate) {
            return std::ranges::any_of(schedule, predicate, &DrawnFault::kind);
        };
        const bool adds_network = scenario_.network == NetworkKind::kNone &&
                                  has([](FaultKind kind) { return least_nodes_to_cut(kind) > 0; });
        const bool adds_disk = scenario_.disk_bytes == 0 &&
                               has([](FaultKind kind) { return kind == FaultKind::kDiskFull; });
        const std::uint64_t run_index = seed - limits_.seed;
        const std::string& base = base_of(seed).text;
        // Pairs of runs alternate, so that each base text is used with one disk and with two.
        const bool has_two_disks = may_add_disk_ && run_index % 4 < 2 &&
                                   ("\n" + base).find("\ndisks = ") == std::string::npos;
        const std::string directory =
            has([](FaultKind kind) { return kind == FaultKind::kCommand; })
                ? fmt::format("directory = {}\n", toml_string(command_directory_))
                : "";
        return fmt::format("seed = {}\n{}{}{}{}{}{}", seed, directory,
                           adds_disk       ? "disk = \"2GiB\"\n"
                           : has_two_disks ? "disks = 2\n"
                                           : "",
                           !adds_network      ? ""
                           : has(needs_proxy) ? "network = \"proxy\"\n"
                                              : "network = \"auto\"\n",
                           base, operator_toml(operator_plan_), schedule_toml(schedule));
    }

    nlohmann::json result_json() const {
        return {{"runs", runs_},
                {"passed", passed_},
                {"unavailable_faults", unavailable_},
                {"untried_faults", untried_},
                {"failure", failure_ ? failure_->json() : nlohmann::json()}};
    }

    const ResilienceScenario& scenario_;
    const std::vector<std::string> unavailable_;
    std::vector<std::string> untried_;  // The faults that no passed run has had yet.
    const std::string command_directory_;
    const OperatorPlan operator_plan_;
    const bool may_add_disk_;
    const std::vector<BaseScenario> bases_;  // The runs use them in turn.
    const ExploreOptions& limits_;
    const TrialRunner runner_;
    PacedClock& clock_ = machine_clock();
    std::uint64_t runs_ = 0;
    std::uint64_t passed_ = 0;
    std::optional<Shrinker> failure_;
};

Result<SystemSpec> system_to_explore(const ResilienceScenario& scenario, const std::string& name) {
    std::vector<std::string_view> names;
    for (const SystemSpec& system : scenario.systems) {
        names.emplace_back(system.name);
        if (system.name != name && !(name.empty() && scenario.systems.size() == 1)) continue;
        if (external_address(system.settings).empty()) return system;
        return Error{Errc::kInvalidArgument,
                     fmt::format("cannot explore system {}: it is a running cluster, but random "
                                 "faults need nodes that the harness starts",
                                 system.name)};
    }
    return Error{Errc::kInvalidArgument,
                 fmt::format("choose one of the scenario's systems with --system: {}",
                             fmt::join(names, ", "))};
}

ExitCode fail_to_explore(const Error& error, ExitCode code) {
    if (noted_signal() != 0) return exit_code_of_signal();
    complain(error);
    return code;
}

// Returns the scenario without faults, and a variant with mixed record sizes if its size is fixed.
Result<std::vector<BaseScenario>> base_scenarios(ProofTask task, const SystemSpec& system,
                                                 std::uint64_t max_record_bytes) {
    constexpr std::uint64_t kMaxMixedBytesPerS = 2'000'000;
    const auto plain = scenario_without_faults(task, system);
    if (!plain) return plain.error();
    const ResilienceLoad& load = task.scenario.load;
    const std::uint64_t max_bytes =
        std::min(max_record_bytes, 2 * kMaxMixedBytesPerS / load.rate_per_s);
    std::vector<BaseScenario> bases = {{*plain, load_shape(task.scenario, system)}};
    // Larger records could fill a disk of a given size.
    if (load.payload_bytes_max > 0 || !load.stream.payload_file.empty() ||
        max_bytes <= load.payload_bytes || task.scenario.disk_bytes > 0)
        return bases;
    task.overrides.push_back(fmt::format("load.payload_bytes_max={}", max_bytes));
    task.scenario.load.payload_bytes_max = max_bytes;
    if (const auto mixed = scenario_without_faults(task, system))
        bases.push_back({*mixed, load_shape(task.scenario, system)});
    return bases;
}

// Says whether the replay of a finding had the recorded symptom, which 0.6.0 did not save.
void compare_with_finding(const CrashStage& stage, const CrashSearchResult& result,
                          nlohmann::json& document) {
    std::string recorded = read_whole_file(stage.limits.replay + "/symptom.txt").value_or("");
    recorded = recorded.substr(0, recorded.find('\n'));
    if (recorded.empty()) return;
    const std::string now = result.findings.empty() ? "passed" : result.findings.front().symptom;
    document["replay"] = nlohmann::json::array({{{"system", stage.system.name},
                                                 {"recorded", recorded},
                                                 {"replayed", now},
                                                 {"same", now == recorded}}});
    if (stage.terminal.output == Output::kJson) return;
    if (now == recorded) return fmt::print("The outcome is the same as recorded: {}.\n", now);
    fmt::print("The outcome differs. Recorded: {}. Now: {}.\n", recorded, now);
}

// Checks the crash points.  The result goes into `document`, or is printed if the output is text.
ExitCode explore_crash_points(const CrashStage& stage, bool has_schedules, SearchBudget& budget,
                              nlohmann::json& document) {
    if (const std::string reason = stage.why_inapplicable(); !reason.empty()) {
        if (!has_schedules)
            return fail_to_explore(
                {Errc::kInvalidArgument, "cannot check crash points, because " + reason},
                ExitCode::kUsage);
        if (!stage.terminal.is_quiet)
            fmt::print(stderr, "Not checking crash points, because {}.\n", reason);
        return ExitCode::kOk;
    }
    Status present = FaultDisk::check_present();
    if (present) present = check_private_mounts();
    if (!present) {
        complain({Errc::kUnsupported, "cannot check crash points: " + present.error().message});
        if (!has_schedules) return ExitCode::kSetupFailed;
        fmt::print(stderr, "To search without crash points, pass --only schedules.\n");
        return ExitCode::kInconclusive;
    }
    const std::uint64_t begin_ns = machine_clock().monotonic_ns();
    const auto result = stage.run(has_schedules);
    if (!result) {
        const bool can_continue = has_schedules && result.error().code != Errc::kAlreadyExists;
        return fail_to_explore(result.error(),
                               can_continue ? ExitCode::kInconclusive : ExitCode::kSetupFailed);
    }
    const std::string& name = stage.system.name;
    const ExitCode code = crash_exit_code(*result);
    document["crash_points"] = *result;
    const bool is_text = stage.terminal.output != Output::kJson;
    if (!stage.limits.replay.empty()) {
        if (is_text) fmt::print("{}", crash_replay_text(name, *result));
        compare_with_finding(stage, *result, document);
        return code;
    }
    if (is_text)
        fmt::print("{}report: {}/crash-points.html\n", crash_report_text(name, *result),
                   stage.options.bundle_directory);
    std::fflush(stdout);
    const auto first = std::ranges::find(result->findings, false, &CrashFinding::is_warning);
    if (first == result->findings.end()) {
        budget.add_crash_points(*result, machine_clock().monotonic_ns() - begin_ns);
        return noted_signal() != 0 ? exit_code_of_signal() : code;
    }
    document["failure"] = {
        {"outcome", outcome_text(code == ExitCode::kSafetyViolation ? ProofOutcome::kSafety
                                                                    : ProofOutcome::kLiveness)},
        {"summary", finding_title(name, *first)},
        {"original_faults", 1},
        {"faults", {"crash-point"}},
        {"replays", 1},
        {"reproduced", 1},
        {"scenario", first->directory + "/scenario.toml"},
        {"bundle", first->directory}};
    return code;
}

void announce_schedules(const FaultChoice& choice, const SystemSpec& system,
                        const ExploreOptions& limits, const Terminal& terminal) {
    if (!terminal.is_quiet) {
        fmt::print(stderr, "Exploring {} with --seed {} and the faults {}.\n", system.name,
                   limits.seed, fmt::join(fault_names(choice), ", "));
        if (choice.operator_plan.is_active()) {
            fmt::print(stderr, "During the faults, an operator draws {}.\n",
                       fmt::join(operation_names(choice.operator_plan), ", "));
        }
        if (limits.faults.empty() && system.driver == "command") {
            fmt::print(stderr, "Clock faults do not reach every program, so they need --faults.\n");
        }
    }
    for (const std::string& fault : choice.inapplicable)
        fmt::print(stderr, "Not drawing {}.\n", fault);
    for (const std::string& fault : choice.unavailable) {
        fmt::print(stderr, "walrus-harness: cannot inject {}\n", fault);
    }
}

}  // namespace

ExitCode explore_faults(const ProofTask& task, const ExploreOptions& limits,
                        const Registry& registry, const RunOptions& options,
                        const Terminal& terminal) {
    const std::uint64_t end_ns = machine_clock().monotonic_ns() + limits.duration_ns;
    const auto system = system_to_explore(task.scenario, limits.system);
    if (!system) return fail_to_explore(system.error(), ExitCode::kUsage);
    auto choice = kinds_to_draw(task, *system, limits);
    if (!choice) return fail_to_explore(choice.error(), ExitCode::kUsage);
    const auto bases = base_scenarios(task, *system, limits.max_record_bytes);
    if (!bases) return fail_to_explore(bases.error(), ExitCode::kUsage);
    const auto driver = registry.find(system->driver);
    if (!driver) return fail_to_explore(driver.error(), ExitCode::kSetupFailed);
    const bool has_schedules = limits.only != "crash-points" && limits.replay.empty() &&
                               (*driver)->describe().level == Level::kServer;
    if (limits.only == "schedules" && !has_schedules) {
        return fail_to_explore({Errc::kInvalidArgument,
                                fmt::format("cannot run schedules on system {}: it is an embedded "
                                            "engine, which has only crash points; remove --only",
                                            system->name)},
                               ExitCode::kUsage);
    }
    SearchBudget budget(limits);
    nlohmann::json document = {{"schema", "walrus.explore/v1"},
                               {"seed", limits.seed},
                               {"runs", 0},
                               {"passed", 0},
                               {"unavailable_faults", nlohmann::json::array()},
                               {"untried_faults", fault_names(*choice)},
                               {"failure", nullptr},
                               {"crash_points", nullptr},
                               {"needed_budget", nullptr}};
    ExitCode code = ExitCode::kOk;
    if (limits.only != "schedules")
        code = explore_crash_points(
            {task.scenario, *system, bases->front().text, limits, options, terminal}, has_schedules,
            budget, document);
    if (code == ExitCode::kUsage || code == ExitCode::kSetupFailed) return code;
    if (has_schedules && (code == ExitCode::kOk || code == ExitCode::kInconclusive)) {
        announce_schedules(*choice, *system, limits, terminal);
        ScheduleDrawer drawer(choice->kinds, nodes_of(*system), limits.seed,
                              choice->operations.all);
        const std::size_t kinds = choice->kinds.size();
        const std::uint64_t begin_ns = machine_clock().monotonic_ns();
        Explorer explorer(task.scenario, std::move(*choice), *bases, limits, registry, options,
                          terminal);
        const Status done = explorer.search(drawer, end_ns);
        if (!done) return fail_to_explore(done.error(), ExitCode::kSetupFailed);
        explorer.report(document);
        budget.add_schedules({.checked = kinds - explorer.untried_count(), .total = kinds},
                             explorer.runs(), machine_clock().monotonic_ns() - begin_ns);
        if (explorer.exit_code() != ExitCode::kOk) code = explorer.exit_code();
    }
    const bool needs_budget = code == ExitCode::kInconclusive && budget.is_exceeded();
    if (needs_budget) document["needed_budget"] = budget.json();
    if (terminal.output == Output::kJson) {
        fmt::print("{}\n", document.dump(1));
    } else if (needs_budget) {
        fmt::print(
            "inconclusive: the search is unfinished. To try every kind once, it needs about {}.\n",
            budget.options());
    } else if (code == ExitCode::kInconclusive && has_schedules) {
        fmt::print(
            "inconclusive: no failure was found, but a part of the search proved nothing.\n");
    }
    return code;
}

}  // namespace walrus::harness
