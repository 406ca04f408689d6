#include "harness/cli/explore_command.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <filesystem>

#include "harness/cli/bundle_claim.h"
#include "harness/driver/private_directory.h"
#include "harness/driver/settings.h"
#include "harness/driver/shipped_files.h"
#include "harness/metrics/paced_clock.h"
#include "harness/runner/child_process.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/saved_scenario.h"
#include "harness/scenario/scenario_files.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {
namespace {

constexpr const char* kExploreExamples = R"(
Examples:
  walrus-harness explore scenarios/resilience/cluster-transactions.toml --for 10m
  walrus-harness explore mine.toml --faults kill,power-loss --seed 7
  walrus-harness explore scenarios/drivers/kill.toml --driver-file my-system.toml
  walrus-harness explore --driver-file my-store.toml --only crash-points --disk-model ext4

The scenario supplies the system and the load. Its command faults and those of the driver file, such
as a promotion or a compaction, join the random faults. Its other faults and its limits are ignored.

A system of one node first gets a crash point search. The harness records a short run, builds the
disk states that a kill, a power cut or an I/O error could leave at each file system call, and
starts the system on each state. If that finds nothing, random fault schedules follow. The first
run that fails is shrunk to the fewest faults that still fail, and saved as failure.toml.

Exit codes: 0 every kind of crash point and of fault was tried and passed, 11 the search is
unfinished, a run proved nothing or a fault is unavailable on this host, 20 safety violation,
21 liveness violation, 22 setup failed. An unfinished search prints the budget that it needs.)";

// The scenario of a driver file that is explored without one.
constexpr const char* kDefaultExplored = R"(name = "explore"
kind = "resilience"
load = { rate_per_s = 100, outstanding = 100, settle = "5s" }
)";

Result<ProofTask> load_explored(const std::string& file, const std::vector<Override>& overrides) {
    if (file.empty()) {
        auto scenario = parse_resilience(kDefaultExplored, "explore", overrides);
        if (!scenario) return std::move(scenario).error();
        WALRUS_RETURN_IF_ERROR(merge_driver_files(scenario->systems, scenario->path));
        return ProofTask{std::move(*scenario), kDefaultExplored, overrides};
    }
    const std::string path = find_shipped_file(file);
    const auto kind = document_kind(path);
    if (!kind) return kind.error();
    if (*kind != DocumentKind::kResilience) {
        return Error{Errc::kInvalidArgument,
                     path + ": explore needs a scenario with kind = \"resilience\""};
    }
    return load_resilience(path, overrides);
}

}  // namespace

Status check_explorable(const ResilienceScenario& scenario, const Registry& registry) {
    ResilienceScenario servers = scenario;
    servers.systems.clear();
    for (const SystemSpec& system : scenario.systems) {
        const auto driver = registry.find(system.driver);
        if (!driver || (*driver)->describe().level != Level::kEngine) {
            servers.systems.push_back(system);
            continue;
        }
        const auto offered = (*driver)->capabilities(system.settings);
        const Status usable =
            offered ? check_supported(*offered, durability_of(scenario, system), 1, false)
                    : offered.error();
        if (usable) continue;
        return Error{Errc::kInvalidArgument,
                     fmt::format("{}:{}: system {}: {}", scenario.path, system.line, system.name,
                                 usable.error().message)};
    }
    return check_against(servers, registry);
}

ExploreCommand::ExploreCommand(CLI::App& app, std::string command_line, bool& quiet) {
    options_.command_line = std::move(command_line);
    CLI::App* explore = app.add_subcommand(
        "explore", "Search for failures at every crash point and under random faults");
    explore->footer(kExploreExamples);
    explore->add_option(
        "scenario", scenario_,
        "Fault injection scenario (TOML). It is optional with --driver-file or --replay");
    explore->add_option("--for", duration_,
                        "Time after which no further run starts (default: 10m)");
    explore->add_option("--runs", limits_.max_runs, "Maximum number of runs (default: no limit)")
        ->check(CLI::Range(std::int64_t{1}, INT64_MAX));
    explore->add_option("--shrink-for", shrink_duration_,
                        "Additional time for shrinking a failure (default: 10m)");
    explore->add_option("--seed", seed_, "Seed of the fault schedules (default: random)");
    explore->add_option("--system", limits_.system, "System to test, if the scenario has several");
    explore
        ->add_option("--faults", limits_.faults,
                     "Comma-separated kinds of fault, where 'command' selects your own (default: "
                     "yours, and those that the durability class must survive)")
        ->delimiter(',')
        ->allow_extra_args(false);
    explore
        ->add_option("--operations", limits_.operations,
                     "Comma-separated operations on topics during the faults: create, alter, grow, "
                     "purge, delete, reassign, move, write, all or none (default: all for the "
                     "drivers walrusd and kafka, unless --faults is given)")
        ->delimiter(',')
        ->allow_extra_args(false);
    explore->add_option("--driver-file", driver_file_,
                        "Driver file (TOML) whose system replaces those of the scenario");
    explore->add_option("--set", overrides_, "Override one scenario value, as key=value")
        ->allow_extra_args(false);
    explore->add_option(
        "--out", options_.bundle_directory,
        "Directory for findings, failure.toml and the bundles of runs that did not pass "
        "(default: bundles/<date>-explore-<seed>)");
    explore->add_option("--data", options_.data_directory,
                        "Data directory for the system under test (default: inside --out)");
    explore->add_flag("--quiet", quiet, "Do not print a line for each run");
    add_crash_point_options(*explore);
}

void ExploreCommand::add_crash_point_options(CLI::App& explore) {
    explore.add_option("--only", limits_.only, "Run only this stage (default: both)")
        ->check(CLI::IsMember({"crash-points", "schedules"}));
    explore
        .add_option("--disk-model", disk_model_,
                    "What a power cut can lose; posix includes all states of ext4 (default: the "
                    "scenario's disk_model, or posix)")
        ->check(CLI::IsMember({"ext4", "posix"}));
    explore
        .add_option("--records", limits_.records,
                    "Number of appends in the run whose crash points are checked (default: 600)")
        ->check(CLI::Range(4, 100'000));
    explore
        .add_option("--max-record-bytes", limits_.max_record_bytes,
                    "Size of the largest generated record (default: 20000)")
        ->transform([](const std::string& text) {
            const auto bytes = parse_bytes(text);
            if (!bytes) throw CLI::ValidationError(bytes.error().message);
            return std::to_string(*bytes);
        })
        ->check(CLI::Range(64, 16 << 20));
    explore
        .add_option("--states", limits_.max_states,
                    "Maximum number of crash states to check (default: no limit)")
        ->check(CLI::Range(std::int64_t{1}, INT64_MAX));
    explore
        .add_option("--replay", limits_.replay,
                    "Check the disk state of this finding as 'replay' does, but with the original "
                    "scripts instead of the finding's copies")
        ->check(CLI::ExistingDirectory)
        ->excludes("--only");
}

Result<ProofTask> ExploreCommand::prepare(const Registry& registry) {
    const auto duration_ns = parse_duration_ns(duration_);
    if (!duration_ns) return Error{Errc::kInvalidArgument, "--for: " + duration_ns.error().message};
    const auto shrink_ns = parse_duration_ns(shrink_duration_);
    if (!shrink_ns)
        return Error{Errc::kInvalidArgument, "--shrink-for: " + shrink_ns.error().message};
    limits_.duration_ns = *duration_ns;
    limits_.shrink_ns = *shrink_ns;
    limits_.seed = seed_.value_or(SystemRandom().below(1'000'000'000));
    options_.executable = std::filesystem::read_symlink("/proc/self/exe");
    if (scenario_.empty() && !limits_.replay.empty()) {
        scenario_ = limits_.replay + "/scenario.toml";
        const auto files = read_files_record(limits_.replay);
        if (!files) return files.error();
        if (std::error_code error; *files && std::filesystem::exists((*files)->original, error))
            overrides_.insert(overrides_.begin(), "directory=" + toml_string((*files)->original));
    }
    if (scenario_.empty() && driver_file_.empty())
        return Error{Errc::kInvalidArgument, "explore needs a scenario, --driver-file or --replay"};
    if (!disk_model_.empty()) overrides_.push_back("disk_model=" + disk_model_);
    if (options_.bundle_directory.empty()) options_.bundle_directory = limits_.replay;
    if (!driver_file_.empty())
        overrides_.insert(overrides_.begin(), replace_systems_with(driver_file_));
    auto task = load_explored(scenario_, overrides_);
    if (!task) return task;
    WALRUS_RETURN_IF_ERROR(check_secrets_supplied(*task));
    const Status usable = limits_.only == "schedules" ? check_against(task->scenario, registry)
                                                      : check_explorable(task->scenario, registry);
    if (usable) return task;
    Error error = usable.error();
    // The default scenario is not a file that the user could edit.
    constexpr std::string_view kNoLocation = "explore:0";
    if (error.message.starts_with(kNoLocation))
        error.message.replace(0, kNoLocation.size(), driver_file_);
    if (error.message.find("choose one that the system offers") != std::string::npos)
        error.message += " (pass --set load.durability=CLASS)";
    return error;
}

ExitCode ExploreCommand::run(const Registry& registry, Prover* prover, const Terminal& terminal) {
    const auto task = prepare(registry);
    if (!task || prover == nullptr) {
        complain(task ? no_prover() : task.error());
        return task ? ExitCode::kSetupFailed : ExitCode::kUsage;
    }
    std::optional<BundleClaim> claim;
    if (options_.bundle_directory.empty()) {
        const auto seconds = static_cast<std::time_t>(machine_clock().wall_ms() / 1000);
        claim.emplace(
            fmt::format("bundles/{:%Y%m%d-%H%M%S}-explore-{}", fmt::gmtime(seconds), limits_.seed));
        options_.bundle_directory = claim->directory();
    }
    if (const Status made = make_private_directory(options_.bundle_directory); !made) {
        complain(made.error());
        return ExitCode::kSetupFailed;
    }
    note_signals_instead_of_dying();
    return prover->explore(*task, limits_, registry, options_, terminal);
}

}  // namespace walrus::harness
