#include "harness/runner/runner.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "harness/driver/external_cluster.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/program.h"
#include "harness/driver/settings.h"
#include "harness/metrics/host_cost.h"
#include "harness/metrics/machine.h"
#include "harness/metrics/paced_clock.h"
#include "harness/metrics/quiet.h"
#include "harness/report/result_json.h"
#include "harness/report/summary.h"
#include "harness/runner/child_process.h"
#include "harness/runner/profiled_round.h"
#include "harness/runner/repetition.h"
#include "harness/runner/run_identity.h"
#include "harness/runner/warnings.h"
#include "harness/runner/workspace.h"
#include "harness/scenario/conditions.h"
#include "harness/scenario/resilience_secrets.h"
#include "harness/scenario/saved_scenario.h"
#include "harness/scenario/scenario_json.h"
#include "walrus/base/version.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kFloorNs = 250'000'000;  // Once per round, where no row is synced.
constexpr std::uint64_t kShortFloorNs = 60'000'000;
constexpr std::uint64_t kLookNs = 500'000'000;
constexpr std::uint64_t kHostWindowNs = 300'000'000;  // Steal comes in ticks of 10 ms.

// Looks at the machine for half a second in which the harness sleeps.
class MachineProbe final : public NeighbourProbe {
public:
    explicit MachineProbe(const BlockDevice& device) : device_(device) {}

    std::string look() override {
        PacedClock& clock = machine_clock();
        const Activity begin = observe_activity(device_, ::getpid());
        clock.wait_until(clock.monotonic_ns() + kLookNs);
        return idle_disturbance(activity_between(begin, observe_activity(device_, ::getpid())));
    }

private:
    const BlockDevice& device_;
};

// Makes a failed or interrupted Kafka workload count with the part that it did measure.
void keep_measured_part(const Row& row, Repetition& repetition) {
    if (repetition.error.empty() || !row.workload.stream.enabled()) return;
    const bool has_figures = reads_backlog(row.measure) || row.measure == Measure::kMaxRate
                                 ? figure_of(row, repetition) > 0
                                 : repetition.write.records > 0;
    if (!has_figures) return;
    repetition.write.cut_short = noted_signal() != 0 ? "interrupted" : repetition.error;
    repetition.error.clear();
}

// Returns the commit of the Git checkout that contains the current directory, or "none".  The
// suffix "-dirty" means that a tracked file has uncommitted changes.
std::string checkout_revision() {
    constexpr std::size_t kDigits = 12;
    const auto commit = run_program({"git", "rev-parse", "--verify", "--quiet", "HEAD"});
    if (!commit) return "none";
    const auto changes = run_program(
        {"git", "--no-optional-locks", "status", "--porcelain", "--untracked-files=no"});
    return commit->substr(0, kDigits) + (changes && !changes->empty() ? "-dirty" : "");
}

// What run_scenario was given.
struct Request {
    const Scenario& scenario;
    const Registry& registry;
    const RunOptions& options;
    Random& random;
    const ProgressSink& on_progress;
};

class Run {
public:
    Run(const Request& request, const Workspace& workspace)
        : scenario_(request.scenario),
          registry_(request.registry),
          options_(request.options),
          random_(request.random),
          on_progress_(request.on_progress),
          workspace_(workspace),
          probe_(workspace.device()),
          gate_(options_.gate, probe_, machine_clock(), [] { return noted_signal() != 0; }),
          taker_(std::in_place, registry_, workspace, ChildJobs(options_.executable),
                 taker_options()) {}

    Result<RunResult> run(const std::string& uuid) {
        WALRUS_RETURN_IF_ERROR(prepare(uuid));
        Status status;
        for (std::uint32_t round = 0; status && round < scenario_.repetitions; ++round) {
            status = run_round(round);
            if (status) WALRUS_RETURN_IF_ERROR(write_result());
        }
        result_.complete = status.has_value();
        if (!status) result_.notes.push_back(status.error().message);
        close();
        WALRUS_RETURN_IF_ERROR(write_result());
        const Status profiled = options_.profile && status ? run_profiled_round() : Status();
        WALRUS_RETURN_IF_ERROR(secrets_.mask_files(workspace_.bundle() + "/logs"));
        WALRUS_RETURN_IF_ERROR(profiled);
        return std::move(result_);
    }

private:
    TakerOptions taker_options() {
        return {.child_slack_ms = options_.child_slack_ms,
                .keep_data = options_.keep_data,
                .progress = [this](const std::string& live) { report_progress("", live); },
                .rows = scenario_.rows};
    }

    // Records the profiles and saves them in the bundle.  result.json is final before it begins.
    Status run_profiled_round() {
        taker_.reset();  // Its kept servers were started without the options for profiling.
        progress_.round = scenario_.repetitions;
        progress_.attempt = 0;
        std::uint32_t done = progress_.done;
        const auto on_begin = [&](const std::string& what) {
            progress_.done = done++;
            progress_.what = "profiling " + what;
            report_progress("");
        };
        std::vector<Profile> profiles = take_profiled_round({.scenario = scenario_,
                                                             .measured = result_,
                                                             .registry = registry_,
                                                             .workspace = workspace_,
                                                             .jobs = ChildJobs(options_.executable),
                                                             .options = taker_options(),
                                                             .workers = options_.workers,
                                                             .random = random_,
                                                             .on_begin = on_begin});
        for (Profile& profile : profiles) profile.error = secrets_.mask(profile.error);
        return save_profiles(workspace_.bundle(), profiles);
    }

    Status prepare(const std::string& uuid) {
        result_.uuid = uuid;
        result_.started_at = utc_now();
        result_.revision = std::string(build_commit());
        result_.command_line = options_.command_line;
        result_.quick = options_.quick;
        result_.host = machine_facts(workspace_.data());
        result_.host["checkout_revision"] = checkout_revision();
        result_.scenario = without_secrets(scenario_);
        for (const Row& row : result_.scenario.rows) add_row(row);
        result_.notes = scenario_.notes;
        if (const Testbed* testbed = workspace_.testbed()) {
            const std::string conditions = conditions_of(scenario_).text;
            result_.host["conditions"] = conditions;
            // The number of a loop device differs from run to run.
            if (conditions_of(scenario_).disk_latency_ns > 0)
                result_.host["device"] = "emulated volume";
            result_.scenario.title +=
                fmt::format(" (under {})", fmt::join(scenario_.conditions, " and "));
            result_.notes.push_back(fmt::format("emulated conditions: {}; before the run, {}",
                                                conditions, testbed->evidence()));
        }
        for (std::string& warning : machine_warnings(result_.host, workspace_.data(),
                                                     any_synced_row() && !is_all_external())) {
            result_.notes.push_back(std::move(warning));
        }
        result_.host["quiet_gate"] = options_.gate.enabled ? "on" : "off";
        if (!options_.gate.enabled) {
            result_.notes.push_back(
                "--no-gate: repetitions were counted regardless of other load on the host, so the "
                "results are indicative only");
        }
        started_ns_ = machine_clock().monotonic_ns();
        return write_whole_file(workspace_.bundle() + "/scenario.json",
                                nlohmann::json(result_.scenario).dump(2) + "\n");
    }

    bool any_synced_row() const {
        return std::ranges::any_of(scenario_.rows,
                                   [](const Row& row) { return is_synced(row.durability); });
    }

    // This machine's disk says nothing about an external cluster.
    bool is_all_external() const {
        if (!options_.hosts_file.empty()) return true;
        return std::ranges::none_of(scenario_.systems, [](const SystemSpec& system) {
            return external_address(system.settings).empty();
        });
    }

    void add_row(const Row& row) {
        RowResult& added = result_.rows.emplace_back(RowResult{.row = row, .systems = {}});
        for (const std::string& name : row.systems) {
            const SystemSpec& spec = *scenario_.find_system(name);
            const auto driver = registry_.find(spec.driver);
            const Status present = check_present(spec, registry_);
            SystemResult& system = added.systems.emplace_back();
            system.system = name;
            if (driver) system.level = (*driver)->describe().level;
            if (!present) system.skipped = present.error().message;
            if (present) progress_.total += scenario_.repetitions + (options_.profile ? 1 : 0);
        }
    }

    // What can only be said when all is over.
    void close() {
        for (RowResult& row : result_.rows) {
            for (SystemResult& system : row.systems) {
                system.no_verdict = no_verdict_reason(system, scenario_.repetitions);
            }
        }
        const std::string hot = throttling_warning(result_.host, machine_facts(workspace_.data()));
        if (!hot.empty()) result_.notes.push_back(hot);
        result_.finished_at = utc_now();
    }

    Status run_round(std::uint32_t round) {
        progress_.round = round;
        if (!any_synced_row() && !is_all_external()) {
            auto floor = measure_floor(kFloorNs);
            if (!floor) return std::move(floor).error();
        }
        for (std::size_t index = 0; index < result_.rows.size(); ++index) {
            RowResult& row = result_.rows[index];
            // Rotated by the round, so that over the rounds no system is always first.
            for (std::uint32_t i = 0; i < row.systems.size(); ++i) {
                SystemResult& system = row.systems[(i + round + index) % row.systems.size()];
                if (!system.skipped.empty()) continue;
                WALRUS_RETURN_IF_ERROR(run_repetition(scenario_.rows[index], system, round, i));
            }
        }
        return {};
    }

    Result<FloorResult> measure_floor(std::uint64_t duration_ns) {
        auto floor = taker_->measure_floor(duration_ns);
        if (noted_signal() != 0) return interrupted();
        if (!floor) return floor;
        result_.floor.overwrite_ns.merge(floor->overwrite_ns);
        result_.floor.append_ns.merge(floor->append_ns);
        return floor;
    }

    // One place in a round: attempts until one counts.  An error ends the run.
    Status run_repetition(const Row& row, SystemResult& system, std::uint32_t round,
                          std::uint32_t position) {
        for (progress_.attempt = 0;; ++progress_.attempt) {
            progress_.what = fmt::format("{} / {}", row.name, system.system);
            report_progress("");
            Repetition repetition;
            repetition.round = round;
            repetition.position = position;
            repetition.attempt = progress_.attempt;
            repetition.seed = scenario_.seed + round;
            const std::uint64_t begin_ns = machine_clock().monotonic_ns();
            WALRUS_RETURN_IF_ERROR(attempt(row, system.system, repetition));
            // Another attempt would hide the errors of this one.
            const bool is_clean = repetition.error.empty() && repetition.write.cut_short.empty() &&
                                  repetition.write.client_errors == 0;
            const Ruling ruling = is_clean ? gate_.judge(repetition.disturbance, repetition.attempt,
                                                         machine_clock().monotonic_ns() - begin_ns)
                                           : Ruling::kKeep;
            if (ruling != Ruling::kKeep) repetition.rejected = repetition.disturbance;
            if (ruling != Ruling::kRetake) ++progress_.done;
            report_progress(repetition.measured() ? describe_figure(row, repetition)
                                                  : repetition.error + repetition.rejected);
            system.repetitions.push_back(std::move(repetition));
            if (noted_signal() != 0) return interrupted();
            if (ruling != Ruling::kRetake) return {};
        }
    }

    Status attempt(const Row& row, const std::string& system, Repetition& repetition) {
        const double ceiling_per_s = row.steps.empty() ? taker_->ceiling_per_s(row.workload) : 0;
        if (is_synced(row.durability) && !is_all_external()) {
            auto floor = measure_floor(kShortFloorNs);
            if (!floor) return std::move(floor).error();
            repetition.floor = std::move(*floor);
        }
        Job job;
        job.system = *scenario_.find_system(system);
        job.row = row;
        job.seed = repetition.seed;
        job.run_id = random_.next();
        job.workers = options_.workers;
        job.hosts_file = options_.hosts_file;
        job.plain_reads_first = (repetition.round + repetition.position) % 2 == 0;
        std::string label =
            fmt::format("r{}-{}", repetition.round, as_file_name(row.name + "-" + system));
        if (repetition.attempt > 0) label += fmt::format("-again{}", repetition.attempt);
        taker_->take(std::move(job), label, repetition);
        if (const Testbed* testbed = workspace_.testbed())
            WALRUS_RETURN_IF_ERROR(testbed->check_alive());
        keep_measured_part(row, repetition);
        if (noted_signal() != 0 && !repetition.error.empty()) {
            if (repetition.write.search.empty()) return interrupted();
            repetition.error = "the rate search was interrupted";
        }
        std::ranges::copy(repetition_warnings(row, repetition, ceiling_per_s),
                          std::back_inserter(repetition.warnings));
        judge_surroundings(row.measure, repetition);
        return {};
    }

    // Whether steal is the price of the system's own disk traffic is measured when it first
    // matters: elsewhere nobody waits for it.
    void judge_surroundings(Measure measure, Repetition& repetition) {
        const ActivityDelta& activity = surroundings_of(measure, repetition);
        QuietLimits limits{.host_cost = host_cost_of(result_.floor.host)};
        const bool can_ask =
            options_.gate.enabled && workspace_.device().valid() && noted_signal() == 0;
        if (can_ask && !limits.host_cost.known && steal_matters(activity)) {
            // Without an answer nothing is allowed for.
            const auto windows =
                measure_host_windows(workspace_.data(), kHostWindowNs, machine_clock());
            if (windows) std::ranges::copy(*windows, std::back_inserter(result_.floor.host));
            limits.host_cost = host_cost_of(result_.floor.host);
        }
        repetition.disturbance = disturbance(activity, limits);
        const std::string explained = steal_explained(activity, limits);
        if (!explained.empty()) repetition.warnings.push_back(explained);
    }

    static Error interrupted() {
        return Error{Errc::kFenced, fmt::format("interrupted by signal {} ({})", noted_signal(),
                                                ::sigdescr_np(noted_signal()))};
    }

    void report_progress(const std::string& figure, const std::string& live = "") {
        if (!on_progress_) return;
        progress_.figure = figure;
        progress_.live = live;
        progress_.elapsed_ns = machine_clock().monotonic_ns() - started_ns_;
        on_progress_(progress_);
    }

    Status write_result() const {
        nlohmann::json document = result_;
        mask_messages(document, secrets_);
        return write_whole_file(workspace_.bundle() + "/result.json", document.dump(1) + "\n");
    }

    const Scenario& scenario_;
    const Registry& registry_;
    const RunOptions& options_;
    Random& random_;
    const ProgressSink& on_progress_;
    const Workspace& workspace_;
    MachineProbe probe_;
    QuietGate gate_;
    std::optional<RepetitionTaker> taker_;  // Of the measured rounds.
    const SecretValues secrets_ = secrets_of(scenario_);
    RunResult result_;
    Progress progress_;
    std::uint64_t started_ns_ = 0;
};

// Runs the scenario, on a testbed if it names conditions.
Result<RunResult> run_under_conditions(const Request& request, const Workspace& workspace,
                                       const std::string& uuid) {
    if (request.scenario.conditions.empty()) return Run(request, workspace).run(uuid);
    if (!request.options.make_testbed) {
        return Error{
            Errc::kUnsupported,
            "named conditions need 'walrus-harness run' from a build with fault injection"};
    }
    const auto testbed = request.options.make_testbed(request.scenario,
                                                      fmt::format("{}/{}", workspace.data(), uuid));
    if (!testbed) {
        return Error{testbed.error().code,
                     "cannot set up the conditions: " + testbed.error().message};
    }
    const Workspace on_testbed = workspace.on(**testbed);
    return Run(request, on_testbed).run(uuid);
}

}  // namespace

Result<RunResult> run_scenario(const Scenario& scenario, const Registry& registry,
                               const RunOptions& options, Random& random,
                               const ProgressSink& on_progress) {
    const std::string uuid = make_uuid(random);
    const auto workspace = Workspace::create(options.bundle_directory, options.data_directory,
                                             uuid.substr(0, uuid.find('-')));
    if (!workspace) return workspace.error();
    // Servers that were kept have their data until the run is gone.
    auto result =
        run_under_conditions({scenario, registry, options, random, on_progress}, *workspace, uuid);
    workspace->close();
    return result;
}

std::string describe_figure(const Row& row, const Repetition& repetition) {
    const double figure = figure_of(row, repetition);
    switch (row.measure) {
        case Measure::kAppend:
        case Measure::kMaxRate:
        case Measure::kTail:
        case Measure::kCatchUp:
        case Measure::kDrain:
            return format_count(static_cast<std::uint64_t>(figure)) + " records/s";
        case Measure::kStepRate:
            return format_count(static_cast<std::uint64_t>(figure)) + " operations/s";
        case Measure::kScan: return fmt::format("{:.2f} GB/s", figure / 1e9);
        case Measure::kRestart:
        case Measure::kSteps:
        case Measure::kStepP99:
        case Measure::kFootprint: return format_duration(static_cast<std::uint64_t>(figure * 1e9));
    }
    return "";
}

}  // namespace walrus::harness
