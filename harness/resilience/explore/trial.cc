#include "harness/resilience/explore/trial.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <map>

#include "harness/resilience/history/operation_checker.h"
#include "harness/resilience/proof_runner.h"
#include "harness/resilience/run_headline.h"

namespace walrus::harness {

Result<ProofTask> TrialRunner::parse(const std::string& text) const {
    auto scenario = parse_resilience(text, scenario_path);
    if (!scenario) return std::move(scenario).error();
    return ProofTask{.scenario = std::move(*scenario), .text = text, .overrides = {}};
}

Result<Trial> TrialRunner::run(ProofTask task, const std::string& name) const {
    const std::string summary = faults_summary(task.scenario);
    if (!terminal.is_quiet) fmt::print(stderr, "Starting {} with {}.\n", name, summary);
    RunOptions own = options;
    own.bundle_directory += "/" + name;
    SystemRandom random;  // It draws only the id of the run.
    auto result = run_resilience(task, registry, own, random, {});
    if (!result) return std::move(result).error();
    if (result->runs.empty() || !is_judged(result->runs.front()))
        return Error{Errc::kIo, result_text(*result) + "The logs are in " + own.bundle_directory};
    Trial trial{std::move(task), std::move(result->runs.front()), own.bundle_directory};
    const ProofJudgement& judgement = trial.run.judgement;
    // The sentence names an anomaly, but not the cause of any other outcome.
    const bool explains =
        (judgement.outcome < ProofOutcome::kLiveness || judgement.verdict.found().empty()) &&
        !judgement.reasons.empty();
    if (!terminal.is_quiet) {
        fmt::print(stderr, "{} ({}): {}{}\n{}", name, summary, headline_of(trial.run).sentence,
                   explains ? ": " + judgement.reasons.front() : "",
                   operations_text(trial.run.history));
    }
    std::error_code ignored;
    if (judgement.outcome == ProofOutcome::kPassed)
        std::filesystem::remove_all(trial.bundle, ignored);
    return trial;
}

std::string faults_summary(const ResilienceScenario& scenario) {
    std::map<std::string_view, std::uint32_t> counts;
    for (const FaultPlan& plan : scenario.faults) counts[fault_name(plan.kind)] += plan.times;
    std::vector<std::string> parts;
    parts.reserve(counts.size());
    for (const auto& [name, count] : counts)
        parts.push_back(count == 1 ? std::string(name) : fmt::format("{} x{}", name, count));
    return parts.empty() ? "no faults" : fmt::format("{}", fmt::join(parts, ", "));
}

}  // namespace walrus::harness
