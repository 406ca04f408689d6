#include "harness/resilience/subcommands/prover.h"

#include <fmt/format.h>
#include <signal.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <mutex>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"
#include "harness/resilience/conditions/emulated_testbed.h"
#include "harness/resilience/crash_points/crash_job.h"
#include "harness/resilience/explore/explorer.h"
#include "harness/resilience/explore/shrinker.h"
#include "harness/resilience/fault/fault.h"
#include "harness/resilience/fault/object_store_server.h"
#include "harness/resilience/faultfs/private_mounts.h"
#include "harness/resilience/losses/loss_table.h"
#include "harness/resilience/matrix.h"
#include "harness/resilience/outages/outage_picture.h"
#include "harness/resilience/proof_bundle.h"
#include "harness/resilience/proof_runner.h"
#include "harness/resilience/prove_job.h"
#include "harness/resilience/subcommands/replay_comparison.h"
#include "harness/resilience/suite_page.h"
#include "harness/runner/child_process.h"
#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

void print(const ProofResult& result, Output output, const ReplayComparison* comparison = nullptr) {
    if (output == Output::kJson) {
        nlohmann::json document = {{"schema", kResilienceSchema},
                                   {"scenario", result.scenario},
                                   {"complete", !result.interrupted},
                                   {"skipped", result.skipped},
                                   {"runs", runs_json(result)}};
        if (comparison != nullptr) document["replay"] = comparison->json();
        fmt::print("{}\n", document.dump(1));
    } else {
        fmt::print("{}{}", result_text(result), comparison != nullptr ? comparison->text() : "");
    }
}

Result<ProofResult> judge_path(const std::string& path, const std::string& scenario) {
    if (std::filesystem::is_directory(path)) return judge_bundle(path);
    auto history = read_history(path);
    if (!history) return std::move(history).error();
    ResilienceCheck check;
    if (!scenario.empty()) {
        const auto task = load_resilience(scenario, {});
        if (!task) return task.error();
        check = task->scenario.check;
    }
    const std::string name = history->header.scenario;
    const std::string system = history->header.system;
    ProofResult result{.scenario = name, .runs = {}, .skipped = {}};
    result.runs.push_back(judge_run(system, std::move(*history), check));
    return result;
}

// The worst of its runs: 20, 21, 11 (proves nothing), 22 (could not be set up), 12 (nothing was run
// for want of what --require names), 0; 130 and 143 when a signal ended it.
ExitCode exit_code_of(const ProofResult& result) {
    if (result.interrupted) {
        return noted_signal() == SIGTERM ? ExitCode::kTerminated : ExitCode::kInterrupted;
    }
    const auto any = [&](ProofOutcome outcome) {
        return std::ranges::any_of(result.runs, [&](const ProofRun& run) {
            return run.history.header.begin_ns != 0 && run.judgement.outcome == outcome;
        });
    };
    const auto has_failed = [](const ProofRun& run) {
        return run.history.header.begin_ns == 0 ||
               (!run.error.empty() && run.judgement.outcome == ProofOutcome::kPassed);
    };
    if (any(ProofOutcome::kSafety)) return ExitCode::kSafetyViolation;
    if (any(ProofOutcome::kLiveness) || any(ProofOutcome::kGrowth))
        return ExitCode::kLivenessViolation;
    if (std::ranges::any_of(result.runs, has_failed)) return ExitCode::kSetupFailed;
    if (any(ProofOutcome::kTooBusy) || any(ProofOutcome::kInvalid)) return ExitCode::kInconclusive;
    if (!result.skipped.empty()) return ExitCode::kInconclusive;
    return result.runs.empty() ? ExitCode::kFailure : ExitCode::kOk;
}

class ProverImpl final : public Prover {
public:
    ProofEnd run(const ProofTask& task, const Registry& registry, const RunOptions& options,
                 const Terminal& terminal) override {
        SystemRandom random;
        const auto on_progress = [&](const std::string& system) {
            if (terminal.progress) {
                fmt::print(stderr, "\r\033[K{} / {} ...", task.scenario.name, system);
                std::fflush(stderr);
            }
        };
        const auto result = run_resilience(task, registry, options, random, on_progress);
        const std::lock_guard lock(one_at_a_time_);
        if (terminal.progress) fmt::print(stderr, "\r\033[K");
        if (!result) {
            complain(result.error());
            return {.suite_rows = {{.scenario = task.scenario.name,
                                    .title = task.scenario.title,
                                    .outcome = "not judged",
                                    .sentence = result.error().message}}};
        }
        ProofEnd end{.code = exit_code_of(*result),
                     .skipped = result->runs.empty() && !result->skipped.empty(),
                     .suite_rows = suite_rows(*result, options.bundle_directory),
                     .losses = loss_cells(task.scenario, *result),
                     .outages = outage_bars(task.scenario, *result)};
        if (is_mutant_scenario(task.scenario) && !result->interrupted) {
            end.row = matrix_row(task.scenario, *result, options.bundle_directory);
        }
        print(*result, terminal.output);
        if (terminal.output == Output::kText) {
            fmt::print("report: {}/report.html\n", options.bundle_directory);
        }
        std::fflush(stdout);
        return end;
    }

    Status check_can_inject(FaultKind kind) override {
        WALRUS_RETURN_IF_ERROR(check_host_can_inject(kind));
        if (is_object_store_fault(kind)) return ObjectStoreServer::check_present();
        const bool mounts =
            kind == FaultKind::kDiskFull || needs_fault_disk(kind) || limits_disk(kind);
        return mounts ? check_private_mounts() : Status();
    }

    Status report_matrix(const std::vector<MatrixRow>& rows, const std::string& directory,
                         Output output) override {
        fmt::print("{}",
                   output == Output::kJson ? matrix_json(rows).dump(1) + "\n" : matrix_text(rows));
        if (rows.size() < 2) return {};
        WALRUS_RETURN_IF_ERROR(make_directories(directory));
        WALRUS_RETURN_IF_ERROR(
            write_whole_file(directory + "/matrix.json", matrix_json(rows).dump(1) + "\n"));
        const std::string page = directory + "/matrix.html";
        WALRUS_RETURN_IF_ERROR(write_whole_file(page, matrix_page(rows, directory)));
        if (output == Output::kText) fmt::print("matrix: {}\n", page);
        return {};
    }

    Status report_suite(const std::vector<std::string>& paths,
                        const std::vector<std::optional<ProofEnd>>& ends,
                        const std::string& directory, Output output) override {
        SuitePage suite{.directory = directory};
        std::vector<OutageBar> outages;
        for (const auto& end : ends) {
            if (end) outages.insert(outages.end(), end->outages.begin(), end->outages.end());
            if (!end) ++suite.not_started;
            if (end)
                suite.rows.insert(suite.rows.end(), end->suite_rows.begin(), end->suite_rows.end());
        }
        if (ends.size() < 2 || suite.rows.empty()) return {};
        if (paths.size() == 1) suite.title = load_suite(paths.front()).value_or(Suite{}).title;
        WALRUS_RETURN_IF_ERROR(make_directories(directory));
        suite.has_outage_picture = !outages.empty();
        if (suite.has_outage_picture) {
            const std::string picture = directory + "/availability.svg";
            WALRUS_RETURN_IF_ERROR(write_whole_file(picture, outage_picture(outages)));
            if (output == Output::kText) fmt::print("picture: {}\n", picture);
        }
        const std::string page = directory + "/suite.html";
        WALRUS_RETURN_IF_ERROR(write_whole_file(page, render_suite_page(suite)));
        if (output == Output::kText) fmt::print("suite report: {}\n", page);
        return {};
    }

    Status report_losses(const std::vector<LossCell>& cells, const std::string& directory,
                         Output output) override {
        const std::string document = loss_table_json(cells).dump(1) + "\n";
        fmt::print("{}", output == Output::kJson ? document : loss_table_text(cells));
        if (directory.empty()) return {};
        WALRUS_RETURN_IF_ERROR(write_whole_file(directory + "/losses.json", document));
        WALRUS_RETURN_IF_ERROR(write_whole_file(directory + "/losses.svg", loss_table_svg(cells)));
        if (output == Output::kText) fmt::print("picture: {}/losses.svg\n", directory);
        return {};
    }

    ExitCode explore(const ProofTask& task, const ExploreOptions& limits, const Registry& registry,
                     const RunOptions& options, const Terminal& terminal) override {
        return explore_faults(task, limits, registry, options, terminal);
    }

    Result<std::vector<std::string>> recorded_systems(const std::string& bundle,
                                                      bool only_violations) override {
        const auto recorded = judge_bundle(bundle);
        if (!recorded) return recorded.error();
        std::vector<std::string> names;
        for (const ProofRun& run : recorded->runs)
            if (!only_violations || FailureSignature(run.judgement).is_violation())
                names.push_back(run.system);
        if (!names.empty()) return names;
        if (only_violations)
            return Error{
                Errc::kNotFound,
                fmt::format("cannot shrink {}: it has no violation; to search for one, use explore",
                            bundle)};
        return Error{Errc::kNotFound, fmt::format("{0} has no run to repeat; to run its scenario, "
                                                  "use: walrus-harness run {0}/scenario.toml",
                                                  bundle)};
    }

    ExitCode replay(const ProofTask& task, const std::string& bundle, const Registry& registry,
                    const RunOptions& options, const Terminal& terminal) override {
        SystemRandom random;
        const auto on_progress = [&](const std::string& system) {
            if (!terminal.is_quiet)
                fmt::print(stderr, "Replaying {} / {} with seed {}.\n", task.scenario.name, system,
                           task.scenario.seed);
        };
        const auto recorded = judge_bundle(bundle);
        const auto result = recorded ? run_resilience(task, registry, options, random, on_progress)
                                     : recorded.error();
        if (!result) {
            complain(result.error());
            return ExitCode::kSetupFailed;
        }
        const ReplayComparison comparison(*recorded, *result);
        print(*result, terminal.output, result->interrupted ? nullptr : &comparison);
        if (terminal.output == Output::kText)
            fmt::print("report: {}/report.html\n", options.bundle_directory);
        const ExitCode code = exit_code_of(*result);
        return code == ExitCode::kOk && comparison.misses_violation() ? ExitCode::kInconclusive
                                                                      : code;
    }

    ExitCode shrink(const ProofTask& task, const std::string& bundle, const ShrinkOptions& limits,
                    const Registry& registry, const RunOptions& options,
                    const Terminal& terminal) override {
        return shrink_bundle(task, bundle, limits, registry, options, terminal);
    }

    ExitCode judge(const std::string& path, const std::string& scenario, Output output) override {
        const auto result = judge_path(path, scenario);
        if (!result) {
            complain(result.error());
            return result.error().code == Errc::kNotFound ? ExitCode::kUsage : ExitCode::kFailure;
        }
        print(*result, output);
        return exit_code_of(*result);
    }

    TestbedFactory testbed_factory() override { return make_emulated_testbed; }
    RowObjectStoreFactory object_store_factory() override {
        return ObjectStoreServer::start_for_row;
    }
    Result<std::string> draw_outages(const std::vector<std::string>& bundles) override {
        std::vector<OutageBar> bars;
        for (const std::string& bundle : bundles) {
            const auto scenario = scenario_of_bundle(bundle);
            if (!scenario) return scenario.error();
            if (!scenario->check.availability) {
                return Error{Errc::kNotFound,
                             fmt::format("cannot draw the availability of {}: its scenario has no "
                                         "table [availability]; leave this bundle out",
                                         bundle)};
            }
            const auto result = judge_bundle(bundle);
            if (!result) return result.error();
            const std::vector<OutageBar> more = outage_bars(*scenario, *result);
            bars.insert(bars.end(), more.begin(), more.end());
        }
        return outage_picture(bars);
    }

    Status do_job(const Registry& registry, const Job& job, std::shared_ptr<void>& held) override {
        if (!job.proof.crash_points.empty()) return do_crash_job(registry, job);
        return do_prove_job(registry, job, held);
    }
    bool is_bundle(const std::string& path) override { return is_proof_bundle(path); }
    Result<Verification> verify(const std::string& bundle) override { return verify_proof(bundle); }

private:
    std::mutex one_at_a_time_;  // Of what is printed.
};

}  // namespace

std::unique_ptr<Prover> make_prover() {
    return std::make_unique<ProverImpl>();
}

}  // namespace walrus::harness
