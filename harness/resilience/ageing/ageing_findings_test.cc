// The outcome and the reports of sampled runs.
#include "harness/resilience/ageing_findings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "harness/resilience/history/test_history.h"
#include "harness/resilience/run_page.h"

namespace walrus::harness {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

// Returns a sound run with a replaced broker.  Its memory rises by `leak_bytes` in each of 100
// samples, and its restarts get ever slower.
History sampled_history(std::uint64_t leak_bytes, bool busy = false) {
    HandWritten written(1, 0);
    written.ok(0).begun().witnessed().ok(1).healing().healed().after_ms(100'000);
    History history = written.final_read({{0, 0, 0, 2}}).done();
    history.faults[0].kind = "wipe";
    for (std::uint64_t i = 0; i < 100; ++i) {
        const std::uint64_t at_ns = i * 1'000'000'000;
        const BrokerSample broker{.node = "n1",
                                  .memory_bytes = (40 << 20) + i * leak_bytes,
                                  .replicas = 1,
                                  .segments = 1};
        history.samples.push_back({.at_ns = at_ns, .busy = busy, .brokers = {broker}});
        history.restarts.push_back({.node = "n1", .at_ns = at_ns, .wall_ns = i * 10'000'000});
    }
    if (busy) history.busy = {"fault: other processes used 170 % of a CPU"};
    return history;
}

TEST(AgeingFindings, OnlyTheCurvesThatTheScenarioNamesDecide) {
    EXPECT_EQ(judge(sampled_history(0), {.flat = {"memory"}}).outcome, ProofOutcome::kPassed);
    EXPECT_EQ(judge(sampled_history(0), {.flat = {"restart-time"}}).outcome, ProofOutcome::kGrowth);
}

TEST(AgeingFindings, ALeakFailsEvenOnABusyMachine) {
    const ProofJudgement judgement =
        judge(sampled_history(1 << 20, true), {.flat = {"restart-time", "memory"}});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kGrowth);
    EXPECT_THAT(judgement.reasons.front(), HasSubstr("memory of n1 grows"));
}

TEST(AgeingFindings, TimesThatGrowOnABusyMachineAreInconclusive) {
    EXPECT_EQ(judge(sampled_history(0, true), {.flat = {"restart-time"}}).outcome,
              ProofOutcome::kTooBusy);
}

TEST(AgeingFindings, ACurveWithoutEnoughSamplesProvesNothing) {
    History history = sampled_history(0);
    EXPECT_EQ(judge(history, {.flat = {"latency-p50"}}).outcome, ProofOutcome::kInvalid);
    history.restarts.clear();
    EXPECT_EQ(judge(history, {.flat = {"restart-cpu"}}).outcome, ProofOutcome::kInvalid);
}

TEST(AgeingFindings, EveryCurveThatAScenarioCanNameIsMeasured) {
    const ProofJudgement judgement = judge(sampled_history(0), {});
    for (const std::string_view name : kFlatCurveNames) {
        EXPECT_EQ(std::ranges::count(judgement.curves, name, &Curve::name), 1) << name;
    }
}

TEST(AgeingFindings, ChurnMustStillWorkAtTheEnd) {
    History history = sampled_history(0);
    history.churn.assign(10, {.kind = "transactional-id", .at_ns = 1});
    history.churn.push_back({.kind = "transactional-id", .at_ns = 2, .error = "timeout"});
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kPassed);
    history.churn.back().at_ns = history.end_ns;
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kLiveness);
}

TEST(AgeingFindings, AStallIsALivenessViolation) {
    History history = sampled_history(0);
    history.stalls = {"n2 was not safe to stop"};
    const ProofJudgement judgement = judge(history, {});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kLiveness);
    EXPECT_THAT(judgement.reasons, Contains("n2 was not safe to stop"));
}

TEST(AgeingFindings, ALossInAShortLivedTopicIsASafetyViolation) {
    History history = sampled_history(0);
    history.churn = {{.kind = "topic", .error = "topic t lacks 2 records", .lost = 2}};
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kSafety);
}

TEST(AgeingReports, ShowTheCurvesAndTheReplacement) {
    const ProofRun run = judge_run("sut", sampled_history(1 << 20), {.flat = {"memory"}});
    const std::string text = judgement_text(run.history, run.judgement);
    EXPECT_THAT(text, HasSubstr("faults               R "));
    EXPECT_THAT(text, HasSubstr("\u2588  grows: median 103.0 MiB, then 128.0 MiB"));
    const nlohmann::json memory = judgement_json(run.history, run.judgement)["curves"]["memory"];
    EXPECT_EQ(memory["verdict"], "grows");
    EXPECT_EQ(memory["series"][0]["points"].size(), 100U);
    const std::string page = render_run_page({.scenario = "old", .runs = {run}, .skipped = {}});
    EXPECT_THAT(page, HasSubstr("records, but its curves are not flat</h1>"));
    EXPECT_THAT(page, HasSubstr("aria-label=\"Broker memory (RssAnon)\""));
    EXPECT_THAT(page, HasSubstr(">n1 replaced</text>"));
}

}  // namespace
}  // namespace walrus::harness
