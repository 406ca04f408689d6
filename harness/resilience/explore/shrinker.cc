#include "harness/resilience/explore/shrinker.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/shell_word.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/explore/delta_debugging.h"
#include "harness/resilience/run_headline.h"
#include "harness/runner/child_process.h"
#include "harness/scenario/resilience_secrets.h"
#include "harness/scenario/saved_scenario.h"
#include "harness/scenario/scenario_steps.h"

namespace walrus::harness {
namespace {

// Real processes do not replay exactly, so a step stays only after two runs without the failure.
constexpr int kShrinkAttempts = 2;
constexpr int kMaxRunsPerCandidate = 3;
constexpr int kConfirmationRuns = 2;

bool proves_nothing(const ProofJudgement& judgement) {
    return judgement.outcome == ProofOutcome::kInvalid ||
           judgement.outcome == ProofOutcome::kTooBusy;
}

}  // namespace

Shrinker::Shrinker(const TrialRunner& runner, ShrinkOptions limits, FailureSignature signature,
                   std::string comment)
    : runner_(runner),
      limits_(std::move(limits)),
      signature_(std::move(signature)),
      comment_(std::move(comment)),
      end_ns_(machine_clock().monotonic_ns() + limits_.duration_ns) {}

Result<std::optional<Trial>> Shrinker::reproduce(const std::string& text) {
    for (int attempt = 0; attempt < kMaxRunsPerCandidate && (attempt == 0 || has_time());
         ++attempt) {
        auto trial = run_once(text);
        if (noted_signal() != 0) break;
        if (!trial) return std::move(trial).error();
        if (signature_.matches(trial->run.judgement)) return std::optional(std::move(*trial));
        is_flaky_ = true;
    }
    return std::optional<Trial>();
}

Status Shrinker::shrink(Trial failure) {
    const auto steps = ScenarioSteps::parse(failure.task.text, runner_.scenario_path);
    if (!steps) return steps.error();
    original_faults_ = failure.task.scenario.faults.size();
    failure_ = std::move(failure);
    Status saved = save();
    std::vector<std::string> groups;
    for (const ScenarioSteps::Part& part : steps->parts()) groups.push_back(part.group);
    std::vector<bool> is_needed(groups.size());
    const PartPositions kept =
        minimize_parts(groups, [&](const PartPositions& candidate, const PartPositions& removed) {
            const bool is_single = removed.size() == 1;
            const auto fails = saved ? still_fails(steps->text_with(candidate),
                                                   is_single || is_flaky_ ? kShrinkAttempts : 1)
                                     : std::nullopt;
            if (is_single) is_needed[removed.front()] = fails.has_value();
            if (!fails.value_or(false)) return false;
            saved = save();
            if (!runner_.terminal.is_quiet)
                fmt::print(stderr, "The failure recurs with {} of {} faults.\n",
                           failure_->task.scenario.faults.size(), original_faults_);
            return true;
        });
    for (const std::size_t part : kept)
        if (!is_needed[part]) unproven_.push_back(steps->parts()[part].label);
    for (; saved && replays_ < kConfirmationRuns && has_time(); ++replays_) {
        const auto trial = run_once(failure_->task.text);
        if (noted_signal() != 0) break;
        if (trial && signature_.matches(trial->run.judgement)) ++reproduced_;
    }
    return saved;
}

std::optional<bool> Shrinker::still_fails(const std::string& text, int attempts) {
    if (text == failure_->task.text) return true;
    // The rest of the scenario can require a removed part.
    if (!runner_.parse(text)) return false;
    Evidence& evidence = evidence_[text];
    while (evidence.without_failure < attempts) {
        if (evidence.runs++ >= kMaxRunsPerCandidate || !has_time()) return std::nullopt;
        auto trial = run_once(text);
        if (!trial || noted_signal() != 0 || proves_nothing(trial->run.judgement)) continue;
        if (!signature_.matches(trial->run.judgement)) {
            ++evidence.without_failure;
            continue;
        }
        is_flaky_ = is_flaky_ || evidence.without_failure > 0;
        failure_ = std::move(*trial);
        return true;
    }
    return false;
}

Result<Trial> Shrinker::run_once(const std::string& text) {
    if (limits_.refresh_files) WALRUS_RETURN_IF_ERROR(limits_.refresh_files());
    auto task = runner_.parse(text);
    if (!task) return std::move(task).error();
    const std::string name = fmt::format("shrink-{}", ++runs_);
    auto trial = runner_.run(std::move(*task), name);
    if (!trial && failure_ && noted_signal() == 0)
        fmt::print(stderr, "{} could not be set up: {}\n", name, trial.error().message);
    return trial;
}

bool Shrinker::has_time() const {
    return noted_signal() == 0 && machine_clock().monotonic_ns() < end_ns_;
}

std::string Shrinker::failure_path() const {
    return runner_.options.bundle_directory + "/failure.toml";
}

Status Shrinker::save() const {
    const nlohmann::json pointer = {
        {"bundle", std::filesystem::path(failure_->bundle).filename().string()}};
    WALRUS_RETURN_IF_ERROR(write_whole_file(runner_.options.bundle_directory + "/failure.json",
                                            pointer.dump() + "\n"));
    if (!limits_.refresh_files)
        return write_whole_file(
            failure_path(),
            fmt::format("# {}\n{}", comment_,
                        mask_scenario_text(failure_->task.text, secrets_of(failure_->task))));
    // The files of a bundle are only a temporary copy, which the last run may have changed.
    WALRUS_RETURN_IF_ERROR(limits_.refresh_files());
    return save_scenario(failure_->task, failure_path(), comment_);
}

std::string Shrinker::text() const {
    const ResilienceScenario& scenario = failure_->task.scenario;
    std::string text = fmt::format(
        "{}: {}.\nThe schedule {} ({}). {}.\n", outcome_text(signature_.outcome),
        headline_of(failure_->run).sentence,
        scenario.faults.size() < original_faults_
            ? fmt::format("was shrunk from {} to {} faults", original_faults_,
                          scenario.faults.size())
            : "kept all its faults",
        faults_summary(scenario),
        replays_ > 0
            ? fmt::format("It failed again in {} of {} further runs", reproduced_, replays_)
            : "No time was left to repeat it");
    if (!unproven_.empty()) {
        text += fmt::format(
            "These parts of the original scenario may be unnecessary, because the runs without "
            "them were invalid or the time ran out: {}.\nTo continue: walrus-harness shrink {}\n",
            fmt::join(unproven_, ", "), quoted_for_shell(failure_->bundle));
    }
    return text +
           fmt::format(
               "report: {}/report.html\nscenario: {}\nTo reproduce it: walrus-harness replay {}\n",
               failure_->bundle, failure_path(), quoted_for_shell(failure_->bundle));
}

nlohmann::json Shrinker::json() const {
    std::vector<std::string_view> faults;
    for (const FaultPlan& plan : failure_->task.scenario.faults)
        faults.push_back(fault_name(plan.kind));
    return {{"outcome", outcome_text(signature_.outcome)},
            {"symptom", signature_.symptom},
            {"summary", headline_of(failure_->run).sentence},
            {"original_faults", original_faults_},
            {"faults", faults},
            {"unproven", unproven_},
            {"replays", replays_},
            {"reproduced", reproduced_},
            {"scenario", failure_path()},
            {"bundle", failure_->bundle}};
}

ExitCode Shrinker::exit_code() const {
    return signature_.outcome == ProofOutcome::kSafety ? ExitCode::kSafetyViolation
                                                       : ExitCode::kLivenessViolation;
}

ExitCode shrink_bundle(const ProofTask& task, const std::string& bundle,
                       const ShrinkOptions& limits, const Registry& registry,
                       const RunOptions& options, const Terminal& terminal) {
    const auto fail = [](const Error& error) {
        complain(error);
        return ExitCode::kSetupFailed;
    };
    const auto recorded = judge_bundle(bundle);
    const auto text = recorded ? resolved_scenario_text(task) : recorded.error();
    if (!text) return fail(text.error());
    const std::string& system = task.scenario.systems.front().name;
    const FailureSignature signature(
        std::ranges::find(recorded->runs, system, &ProofRun::system)->judgement);
    if (!terminal.is_quiet)
        fmt::print(stderr, "Shrinking the {} of {}. The first run has all {} faults.\n",
                   signature.text(), system, task.scenario.faults.size());
    const TrialRunner runner{task.scenario.path, registry, options, terminal};
    Shrinker shrinker(runner, limits, signature,
                      fmt::format("walrus-harness shrink wrote this scenario, which has a {}.",
                                  signature.text()));
    auto failure = shrinker.reproduce(*text);
    if (!failure) return fail(failure.error());
    const bool recurs = failure->has_value();
    if (!recurs && noted_signal() != 0) return exit_code_of_signal();
    if (const Status shrunk = recurs ? shrinker.shrink(std::move(**failure)) : Status(); !shrunk)
        return fail(shrunk.error());
    if (terminal.output == Output::kJson) {
        const nlohmann::json document = {{"schema", "walrus.shrink/v1"},
                                         {"system", system},
                                         {"recorded", signature.text()},
                                         {"failure", recurs ? shrinker.json() : nlohmann::json()}};
        fmt::print("{}\n", document.dump(1));
    } else if (recurs) {
        fmt::print("{}", shrinker.text());
    } else {
        fmt::print(
            "inconclusive: the {} of {} did not recur, so nothing was shrunk. It may depend on "
            "timing; repeat this command, or search with explore.\n",
            signature.text(), system);
    }
    return recurs ? shrinker.exit_code() : ExitCode::kInconclusive;
}

}  // namespace walrus::harness
