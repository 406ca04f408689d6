#include "harness/resilience/proof_runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/metrics/machine.h"
#include "harness/resilience/ending/final_crash_plan.h"
#include "harness/resilience/fault/command_fault.h"
#include "harness/resilience/fault/fault.h"
#include "harness/resilience/fault/gray_fault.h"
#include "harness/resilience/fault/object_store_server.h"
#include "harness/resilience/faultfs/private_mounts.h"
#include "harness/resilience/timeouts.h"
#include "harness/runner/child_jobs.h"
#include "harness/runner/run_identity.h"
#include "harness/runner/topic_cleanup.h"
#include "harness/runner/workspace.h"
#include "harness/scenario/resilience_secrets.h"
#include "harness/scenario/saved_scenario.h"
#include "walrus/base/version.h"

namespace walrus::harness {
namespace {

using nlohmann::json;

constexpr std::uint64_t kRunIdBits = 48;  // JSON numbers of others are exact up to 2^53.

class ProofRunner {
public:
    ProofRunner(const ProofTask& task, const Registry& registry, const RunOptions& options,
                Random& random, Workspace workspace)
        : task_(task),
          registry_(registry),
          options_(options),
          random_(random),
          workspace_(std::move(workspace)),
          jobs_(options.executable),
          secrets_(secrets_of(task)) {}

    Result<ProofResult> run(const ProofProgress& on_progress) {
        result_.scenario = task_.scenario.name;
        result_.title = secrets_.mask(task_.scenario.title);
        const std::string begun = utc_now();
        WALRUS_RETURN_IF_ERROR(make_directories(workspace_.bundle() + "/histories"));
        WALRUS_RETURN_IF_ERROR(save_scenario(
            task_, workspace_.bundle() + "/scenario.toml",
            "The scenario of this bundle as it ran. To repeat it: walrus-harness replay BUNDLE"));
        for (const SystemSpec& system : task_.scenario.systems) {
            if (noted_signal() != 0) break;
            if (const Status present = check_parts(system); !present) {
                result_.skipped.push_back(
                    fmt::format("{}: {}", system.name, secrets_.mask(present.error().message)));
                continue;
            }
            if (const auto reason = why_disk_limits_use_fuse(task_.scenario)) {
                fmt::print(
                    stderr,
                    "walrus-harness: the disk limits apply to FUSE instead of a block device: {}\n",
                    *reason);
            }
            warn_of_unchecked_syncs(system);
            if (on_progress) on_progress(system.name);
            ProofRun finished = run_system(system, task_.overrides);
            if (needs_plain_disk(system, finished)) {
                fmt::print(stderr,
                           "walrus-harness: {} uses a file operation that the simulated power cut "
                           "does not support; running it again with a final kill\n",
                           system.name);
                plain_disk_system_ = system.name;
                finished = run_system(system, task_.overrides);
            }
            result_.runs.push_back(std::move(finished));
        }
        result_.interrupted = noted_signal() != 0;
        const json about = {{"run",
                             {{"uuid", make_uuid(random_)},
                              {"begun", begun},
                              {"command_line", secrets_.mask(options_.command_line)},
                              {"seed", task_.scenario.seed},
                              {"harness", std::string(build_commit())}}},
                            {"host", machine_facts(workspace_.data())},
                            {"overrides", mask_overrides(task_.overrides, secrets_)},
                            {"overrides_are_applied", true}};
        workspace_.close();
        WALRUS_RETURN_IF_ERROR(secrets_.mask_files(workspace_.bundle() + "/logs"));
        WALRUS_RETURN_IF_ERROR(write_proof(workspace_.bundle(), result_, about));
        return std::move(result_);
    }

private:
    // What is not there: the system, or what its faults need.
    Status check_parts(const SystemSpec& system) const {
        WALRUS_RETURN_IF_ERROR(check_present(system, registry_));
        if (task_.scenario.disk_bytes > 0) WALRUS_RETURN_IF_ERROR(check_private_mounts());
        if (task_.scenario.has_object_store)
            WALRUS_RETURN_IF_ERROR(ObjectStoreServer::check_present());
        for (const FaultPlan& plan : task_.scenario.faults) {
            WALRUS_RETURN_IF_ERROR(check_host_can_inject(plan.kind));
        }
        return {};
    }

    // Says before a run on other hosts that it cannot pass, so that the user need not wait for it.
    void warn_of_unchecked_syncs(const SystemSpec& system) const {
        if (options_.hosts_file.empty()) return;
        const std::string why =
            why_syncs_are_unproven(plan_final_crash_on_hosts(task_.scenario, system));
        if (!why.empty()) fmt::print(stderr, "walrus-harness: {}: {}\n", system.name, why);
    }

    // Returns true if the system failed with EOPNOTSUPP on a FUSE file system that the scenario did
    // not ask for.
    bool needs_plain_disk(const SystemSpec& system, const ProofRun& finished) const {
        const ResilienceScenario& scenario = task_.scenario;
        const auto is_unsupported = [](const std::string& text) {
            return text.find("peration not supported") != std::string::npos;
        };
        return options_.hosts_file.empty() && scenario.check.final_crash == FinalCrashKind::kAuto &&
               !needs_fault_disk(scenario) &&
               plan_final_crash(scenario, system).kind == FinalCrashKind::kPowerLoss &&
               (is_unsupported(finished.error) ||
                std::ranges::any_of(finished.history.notes, is_unsupported));
    }

    ProofRun run_system(const SystemSpec& system, const std::vector<Override>& overrides) {
        const std::string history =
            fmt::format("{}/histories/{}.jsonl", workspace_.bundle(), system.name);
        std::error_code ignored;
        std::filesystem::remove(history, ignored);  // An earlier attempt may have left one.
        Status done = run_child(system, history, overrides);
        if (const Status masked = mask_message_lines(history, secrets_); done) done = masked;
        auto found = read_history(history);
        ProofRun run{.system = system.name, .error = {}, .history = {}, .judgement = {}};
        if (found) run = judge_run(system.name, std::move(*found), task_.scenario.check);
        if (!done) run.error = secrets_.mask(done.error().message);
        if (!explains_power_cuts(run.history, run.judgement)) remove_disk_states(system);
        return run;
    }

    void remove_disk_states(const SystemSpec& system) const {
        const std::string states = workspace_.bundle() + "/" + kDiskStatesDirectory;
        std::error_code ignored;
        std::filesystem::remove_all(states + "/" + as_file_name(system.name), ignored);
        std::filesystem::remove(states, ignored);  // It stays if another system has states.
    }

    Status run_child(const SystemSpec& system, const std::string& history,
                     std::vector<Override> overrides) {
        const auto directory = workspace_.make_directory(as_file_name(system.name));
        if (!directory) return directory.error();
        Job job;
        job.kind = JobKind::kProve;
        job.directory = *directory;
        job.system = system;
        job.hosts_file = options_.hosts_file;
        job.row.durability = durability_of(task_.scenario, system);
        job.run_id = random_.next() >> (64 - kRunIdBits);
        // The child runs the fault commands beside its scenario, so it gets a path in that
        // directory.
        const std::filesystem::path file = std::filesystem::path(task_.scenario.path).filename();
        overrides.emplace_back("directory=.");
        job.proof = {.text = task_.text,
                     .path = task_.scenario.directory / file,
                     .overrides = overrides,
                     .seed = task_.scenario.seed,
                     .history = history,
                     .logs = workspace_.bundle() + "/logs"};
        job.proof.needs_plain_disk = system.name == plain_disk_system_;
        const auto answer =
            jobs_.ask(job, workspace_.log_path(as_file_name(system.name) + ".log"),
                      worker_timeout_ms(task_.scenario, system, options_.child_slack_ms));
        for (const std::string& message : heal_remaining_faults(*directory)) {
            fmt::print(stderr, "walrus-harness: {}\n", secrets_.mask(message));
        }
        delete_created_topics(jobs_, workspace_, job);
        if (!answer) workspace_.keep_server_logs(*directory, as_file_name(system.name));
        const bool keep = options_.keep_data && !answer;
        if (!keep) workspace_.remove_directory(*directory);
        if (!keep && task_.scenario.has_object_store)
            workspace_.remove_directory(ObjectStoreServer::directory_beside(*directory));
        return answer ? Status() : answer.error();
    }

    const ProofTask& task_;
    const Registry& registry_;
    const RunOptions& options_;
    Random& random_;
    const Workspace workspace_;
    const ChildJobs jobs_;
    const SecretValues secrets_;
    ProofResult result_;
    std::string plain_disk_system_;  // The last system that could not run on FUSE.
};

}  // namespace

Result<ProofResult> run_resilience(const ProofTask& task, const Registry& registry,
                                   const RunOptions& options, Random& random,
                                   const ProofProgress& on_progress) {
    const std::string run_name =
        fmt::format("{}-{:08x}", as_file_name(task.scenario.name), random.next() & 0xffff'ffff);
    auto workspace = Workspace::create(options.bundle_directory, options.data_directory, run_name);
    if (!workspace) return std::move(workspace).error();
    return ProofRunner(task, registry, options, random, std::move(*workspace)).run(on_progress);
}

}  // namespace walrus::harness
