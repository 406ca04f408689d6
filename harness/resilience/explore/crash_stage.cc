#include "harness/resilience/explore/crash_stage.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "harness/driver/settings.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/crash_points/crash_job.h"
#include "harness/resilience/explore/crash_report.h"
#include "harness/runner/child_process.h"
#include "harness/runner/workspace.h"
#include "harness/scenario/saved_scenario.h"

namespace walrus::harness {
namespace {

CrashFaults crash_faults_of(const CrashStage& stage) {
    const std::vector<std::string>& names = stage.limits.faults;
    const auto has = [&](FaultKind kind) {
        return names.empty() || std::ranges::count(names, fault_name(kind)) > 0;
    };
    return {.kills = has(FaultKind::kKill) || has(FaultKind::kRestartStorm),
            .power_cuts = (has(FaultKind::kPowerLoss) || has(FaultKind::kEioOnSync)) &&
                          durability_of(stage.scenario, stage.system) >= Durability::kDisk,
            .eio = has(FaultKind::kEioOnSync),
            .enospc = has(FaultKind::kDiskFull)};
}

// Overwrites one line on a terminal, and otherwise prints a line every few seconds.
class CrashProgress {
public:
    CrashProgress(const Terminal& terminal, const std::string& system)
        : terminal_(terminal), system_(system) {}

    void show(const CrashSearchResult& result) {
        constexpr std::uint64_t kLineIntervalNs = 10'000'000'000;
        if (terminal_.is_quiet) return;
        clear();
        for (; shown_findings_ < result.findings.size(); ++shown_findings_)
            fmt::print(stderr, "found: {}\n",
                       finding_title(system_, result.findings[shown_findings_]));
        if (!terminal_.progress && machine_clock().monotonic_ns() < due_ns_) return;
        due_ns_ = machine_clock().monotonic_ns() + kLineIntervalNs;
        fmt::print(stderr, "crash points: {} of {} states, {} of {} kinds{}",
                   format_count(result.states.checked), format_count(result.states.total),
                   result.kinds.checked, result.kinds.total, terminal_.progress ? "" : "\n");
    }
    void clear() const {
        if (terminal_.progress) fmt::print(stderr, "\r\x1b[K");
    }

private:
    const Terminal& terminal_;
    const std::string& system_;
    std::size_t shown_findings_ = 0;
    std::uint64_t due_ns_ = 0;
};

Result<CrashSearchResult> run_crash_job(const CrashStage& stage, const Job& job,
                                        const std::string& log, const SecretValues& secrets) {
    constexpr std::uint64_t kSilenceMs = 1'800'000;
    auto child = ChildProcess::start(stage.options.executable, log);
    if (!child) return std::move(child).error();
    WALRUS_RETURN_IF_ERROR(child->send_line(nlohmann::json(job).dump() + "\n"));
    CrashProgress progress(stage.terminal, stage.system.name);
    std::optional<CrashSearchResult> result;
    for (bool is_final = false;;) {
        const auto line = child->read_line(kSilenceMs, OnSignal::kForward);
        progress.clear();
        if (!line && !result) return line.error();
        if (!line) {
            result->problems.insert(
                fmt::format("The search ended early: {}. See {}.", line.error().message, log));
            return std::move(*result);
        }
        if (line->starts_with('{')) {
            if (result && !is_final)
                result->problems.insert(fmt::format("The search ended early. See {}.", log));
            if (result) return std::move(*result);
            return Error{Errc::kIo,
                         "cannot check crash points: " +
                             secrets.mask(nlohmann::json::parse(*line).value("error", ""))};
        }
        result = nlohmann::json::parse(line->substr(1)).get<CrashSearchResult>();
        for (CrashFinding& finding : result->findings) {
            for (std::string* text : {&finding.error, &finding.log}) *text = secrets.mask(*text);
        }
        is_final = line->starts_with(kCrashResultMark);
        if (line->starts_with(kProgressMark)) progress.show(*result);
    }
}

// Adds a problem if the recorded run was cut short, because code that it missed has no kinds.
void note_short_recording(const ExploreOptions& limits, CrashSearchResult& result) {
    if (result.records < limits.records && result.problems.empty()) {
        result.problems.insert(
            fmt::format("Only {} of {} appends were recorded in a third of --for. Raise --for, or "
                        "lower --records.",
                        format_count(result.records), format_count(limits.records)));
    }
}

// Completes the directory of each finding, so that it can be replayed on another host.
Status save_finding_files(const ProofTask& task, const CrashSearchResult& result,
                          const SecretValues& secrets) {
    for (const CrashFinding& finding : result.findings) {
        WALRUS_RETURN_IF_ERROR(save_scenario(task, finding.directory + "/scenario.toml",
                                             "The system of this finding. To start it on the saved "
                                             "state: walrus-harness replay FINDING"));
        WALRUS_RETURN_IF_ERROR(
            write_whole_file(finding.directory + "/symptom.txt", finding.symptom + "\n"));
        const std::string log = finding.directory + "/system.log";
        WALRUS_RETURN_IF_ERROR(
            write_whole_file(log, secrets.mask(read_whole_file(log).value_or(""))));
    }
    return {};
}

}  // namespace

std::string CrashStage::why_inapplicable() const {
    if (nodes_of(system) > 1) return "the system has more than one node";
    if (scenario.has_object_store || scenario.disks > 1)
        return "the system keeps records outside its one data directory";
    if (durability_of(scenario, system) == Durability::kNone)
        return "the durability class none promises nothing after a crash";
    const CrashFaults faults = crash_faults_of(*this);
    if (faults.kills || faults.power_cuts || faults.eio || faults.enospc) return "";
    return "--faults names no crash or disk error that the durability class must survive";
}

Result<CrashSearchResult> CrashStage::run(bool leaves_time) const {
    const std::string& output = options.bundle_directory;
    std::error_code ignored;
    if (limits.replay.empty() && std::filesystem::exists(output + "/finding-1", ignored))
        return Error{Errc::kAlreadyExists,
                     fmt::format("{} already contains findings; choose another --out", output)};
    auto parsed = parse_resilience(scenario_text, scenario.path);
    if (!parsed) return std::move(parsed).error();
    const ProofTask task{std::move(*parsed), scenario_text, {}};
    const SecretValues secrets = secrets_of(task);
    const auto workspace = Workspace::create(output, options.data_directory,
                                             fmt::format("{:x}", SystemRandom().below(1U << 24)));
    if (!workspace) return workspace.error();
    const auto directory = workspace->make_directory("crash-points");
    if (!directory) return directory.error();
    // --runs asks for a short search.
    const std::uint64_t shared_ns = limits.max_runs == UINT64_MAX ? limits.duration_ns / 2 : 0;
    const CrashOrder order{.limits = {.faults = crash_faults_of(*this),
                                      .model = scenario.disk_model,
                                      .seed = limits.seed,
                                      .records = limits.records,
                                      .max_states = limits.max_states,
                                      .duration_ns = limits.duration_ns,
                                      .preferred_ns = leaves_time ? shared_ns : limits.duration_ns},
                           .max_record_bytes = limits.max_record_bytes,
                           .output = output,
                           .replay = limits.replay};
    Job job;
    job.kind = JobKind::kProve;
    job.directory = *directory;
    job.system = system;
    job.row.durability = durability_of(scenario, system);
    job.proof.text = scenario_text;
    job.proof.path = scenario.path;
    job.proof.crash_points = nlohmann::json(order).dump();
    const std::string setting = fmt::format("durability class {}, disk model {}, --seed {}",
                                            durability_name(job.row.durability),
                                            disk_model_name(scenario.disk_model), limits.seed);
    if (!terminal.is_quiet && limits.replay.empty())
        fmt::print(stderr, "Recording {} appends to {} ({}).\n", format_count(limits.records),
                   system.name, setting);
    auto result = run_crash_job(*this, job, workspace->log_path("crash-points.log"), secrets);
    std::filesystem::remove(*directory, ignored);
    workspace->close();
    WALRUS_RETURN_IF_ERROR(secrets.mask_files(output + "/logs"));
    if (!result || !limits.replay.empty()) return result;
    note_short_recording(limits, *result);
    WALRUS_RETURN_IF_ERROR(save_finding_files(task, *result, secrets));
    WALRUS_RETURN_IF_ERROR(
        write_whole_file(output + "/crash-points.json", nlohmann::json(*result).dump(1) + "\n"));
    WALRUS_RETURN_IF_ERROR(write_whole_file(output + "/crash-points.html",
                                            crash_report_page(system.name, setting, *result)));
    return result;
}

}  // namespace walrus::harness
