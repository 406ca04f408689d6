#include "harness/gate/gate_result.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <nlohmann/json.hpp>

#include "harness/gate/gate_words.h"

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

GatedRow row_with(GateVerdict verdict, double change) {
    GatedRow row{.id = "engine-disk",
                 .name = "engine, disk",
                 .workload = "disk, 1 writer",
                 .left_out = "",
                 .bar = 0.05};
    const std::vector<double> pairs(20, std::log1p(change));
    row.outcome = {.verdict = verdict, .first = pairs, .confirm = {}, .change = {}};
    row.outcome.change = change_of(pairs, {});
    return row;
}

GateResult result_with(std::vector<GatedRow> rows) {
    GateResult result;
    result.base.typed = "main";
    result.head.typed = "HEAD";
    result.rows = std::move(rows);
    return result;
}

CountedProgram engine_with_flushes(double base, double head) {
    CountedCost cost{.id = "engine-device-flushes",
                     .change = change_of(Cost::kFlushes, {0, 0, base}, {0, 0, head}),
                     .limit = 0.02};
    return {.name = "engine", .left_out = "", .costs = {cost}, .takes = 1};
}

TEST(GateResultTest, AnyConfirmedRowFails) {
    const GatedRow same = row_with(GateVerdict::kNoRegression, 0);
    EXPECT_EQ(result_with({same, same}).end(), GateEnd::kPassed);
    EXPECT_EQ(result_with({same, row_with(GateVerdict::kRegressed, -0.2), same}).end(),
              GateEnd::kRegressed);
}

TEST(GateResultTest, OneInconclusiveRowKeepsTheGateFromPassing) {
    const GatedRow same = row_with(GateVerdict::kNoRegression, 0);
    const GatedRow unknown = row_with(GateVerdict::kInconclusive, 0);
    EXPECT_EQ(result_with({same, same, unknown}).end(), GateEnd::kInconclusive);
    EXPECT_EQ(gate_headline(result_with({same, same, row_with(GateVerdict::kInconclusive, -0.9)})),
              "1 suspected regression, 1 of 3 rows inconclusive");
}

TEST(GateResultTest, AProgramThatCouldNotBeCountedIsInconclusive) {
    GateResult result = result_with({row_with(GateVerdict::kNoRegression, 0)});
    result.programs = {{.name = "engine", .left_out = "valgrind is missing", .costs = {}}};
    EXPECT_EQ(result.end(), GateEnd::kInconclusive);
    result.programs[0].required = false;
    EXPECT_EQ(result.end(), GateEnd::kPassed);
}

TEST(GateResultTest, ACalibrationPassesOnlyWithErrorRatesForEveryRow) {
    GateResult result = result_with({row_with(GateVerdict::kRegressed, -0.15)});
    result.calibrates = true;
    EXPECT_EQ(result.end(), GateEnd::kPassed);
    result.add_doubt("a row has too few pairs");
    EXPECT_EQ(result.end(), GateEnd::kInconclusive);
}

TEST(GateResultTest, ABudgetThatCannotConfirmARegressionGetsAWarning) {
    EXPECT_THAT(budget_warning({60'000'000'000}, default_session_rules()), HasSubstr("too short"));
    EXPECT_EQ(budget_warning({40'000'000'000}, default_session_rules()), "");
}

TEST(GateResultTest, RowsThatWereNotMeasuredDoNotPass) {
    GatedRow left_out = row_with(GateVerdict::kInconclusive, 0);
    left_out.left_out = "old has no walrusd";
    EXPECT_EQ(result_with({left_out, row_with(GateVerdict::kNoRegression, 0)}).end(),
              GateEnd::kInconclusive);
    EXPECT_EQ(result_with({left_out}).end(), GateEnd::kNothing);
    EXPECT_EQ(result_with({}).end(), GateEnd::kNothing);
}

TEST(GateResultTest, WhatWasInterruptedIsNoVerdictButARegressionStaysOne) {
    GateResult result = result_with({row_with(GateVerdict::kNoRegression, 0)});
    result.interrupted = true;
    EXPECT_EQ(result.end(), GateEnd::kInterrupted);
    EXPECT_THAT(gate_markdown(result), StartsWith("**Performance: interrupted**"));
    result.rows.push_back(row_with(GateVerdict::kRegressed, -0.2));
    EXPECT_EQ(result.end(), GateEnd::kRegressed);
}

TEST(GateResultTest, AHeadThatDoesNotWorkFails) {
    GatedRow failed = row_with(GateVerdict::kInconclusive, 0);
    failed.failed = "the child crashed";
    EXPECT_EQ(result_with({failed}).end(), GateEnd::kFailed);
}

TEST(GateResultTest, OneMoreFlushFailsUnlessItIsAccepted) {
    GateResult result = result_with({row_with(GateVerdict::kNoRegression, 0)});
    result.programs = {engine_with_flushes(1, 2)};
    EXPECT_EQ(result.end(), GateEnd::kRegressed);
    EXPECT_THAT(gate_markdown(result), HasSubstr("Perf-Accept: engine-device-flushes 101% REASON"));
    result.programs[0].costs[0].limit = 1.5;
    EXPECT_EQ(result.end(), GateEnd::kPassed);
}

TEST(GateResultTest, TheCommentShowsAcceptedLossesWithoutUnfolding) {
    GatedRow slower = row_with(GateVerdict::kNoRegression, -0.4);
    slower.accepted = Accepted{.row = slower.id, .share = 0.5, .reason = "checksums"};
    GatedRow unchanged = row_with(GateVerdict::kNoRegression, 0);
    unchanged.accepted = Accepted{.row = unchanged.id, .share = 0.5, .reason = "a precaution"};
    GateResult result = result_with({slower, unchanged});
    result.programs = {engine_with_flushes(1, 2)};
    CountedCost& flushes = result.programs[0].costs[0];
    flushes.limit = 1.5;
    flushes.accepted = Accepted{.row = flushes.id, .share = 1.5, .reason = "a second file"};
    const std::string text = gate_markdown(result);
    EXPECT_THAT(text, StartsWith("**Performance: no regression, 2 accepted losses**"));
    const std::string unfolded = text.substr(0, text.find("<details>"));
    EXPECT_THAT(unfolded, HasSubstr("checksums"));
    EXPECT_THAT(unfolded, HasSubstr("a second file"));
    EXPECT_THAT(unfolded, Not(HasSubstr("a precaution")));
}

TEST(GateResultTest, TheCommentLeadsWithTheVerdictAndSaysHowToAcceptALoss) {
    GatedRow lost = row_with(GateVerdict::kRegressed, -0.12);
    for (const double base : {1800, 2000, 2200}) {
        MeasuredPair& pair = lost.pairs.emplace_back();
        pair.base = base;
        pair.head = base * 0.88;
    }
    const GatedRow same = row_with(GateVerdict::kNoRegression, 0);
    const std::string text = gate_markdown(result_with({same, lost}));
    EXPECT_THAT(
        text,
        StartsWith("**Performance: 1 regression**\n\n| changed or inconclusive | base | head "
                   "| change \\[95 %\\] | verdict |\n|:--|--:|--:|--:|:--|\n| engine, disk | "
                   "2,000 records/s | 1,760 records/s | -12.0 % \\[-12, -12\\] | regressed |\n"));
    EXPECT_THAT(text, HasSubstr("Perf-Accept: engine-disk 13% REASON"));
    // What is as it was comes once, folded.
    EXPECT_GT(text.find("no regression"), text.find("<details>"));
}

// The medians of base and head are equal here, although the paired change is +10 %.
TEST(GateResultTest, TheChangeOfARowFollowsFromItsFigures) {
    GatedRow row = row_with(GateVerdict::kImproved, 0.1);
    for (const auto& [base, head] : {std::pair{2000, 2200}, {2200, 2420}, {4000, 1000}}) {
        MeasuredPair& pair = row.pairs.emplace_back();
        pair.base = base;
        pair.head = head;
    }
    EXPECT_THAT(gate_markdown(result_with({row})),
                HasSubstr("| 2,000 records/s | 2,200 records/s | +10.0 %"));
}

TEST(GateResultTest, WithoutALossTheCommentSaysSoInItsFirstLine) {
    const GatedRow same = row_with(GateVerdict::kNoRegression, 0);
    EXPECT_THAT(gate_markdown(result_with({same})),
                StartsWith("**Performance: no regression**\n\n<details>"));
    const GatedRow unknown = row_with(GateVerdict::kInconclusive, 0);
    EXPECT_EQ(gate_headline(result_with({same, same, unknown})), "1 of 3 rows inconclusive");
    EXPECT_EQ(gate_headline(result_with({unknown})), "1 of 1 rows inconclusive");
}

TEST(GateResultTest, KnownErrorsStandBesideEachRow) {
    GatedRow row = row_with(GateVerdict::kNoRegression, 0);
    EXPECT_THAT(gate_markdown(result_with({row})),
                HasSubstr("regressions of 5 % or more were detectable"));
    row.calibration = {.false_alarms = 0.001,
                       .finds_loss = 0.08,
                       .slower_percent = 15,
                       .slower_lost = 0.14,
                       .finds_slower = 0.97,
                       .pairs = 40};
    EXPECT_THAT(gate_text(result_with({row})),
                HasSubstr("8 %; 0.1 % false alarms; an injected 15 % slowdown (a 14 % "
                          "regression) was detected in 97 % of trials"));
}

TEST(GateResultTest, TheTerminalStatesEachReasonOnceBelowTheTable) {
    GatedRow row = row_with(GateVerdict::kInconclusive, 0);
    row.outcome.why = "the time budget ended";
    const std::string text = gate_text(result_with({row, row}));
    EXPECT_THAT(text, HasSubstr("inconclusive (1) 5 %"));
    EXPECT_THAT(text, HasSubstr("\n  (1) inconclusive: the time budget ended\n"));
    EXPECT_EQ(text.find("budget"), text.rfind("budget"));
}

TEST(GateResultTest, NamesOfUsersStayText) {
    GatedRow row = row_with(GateVerdict::kRegressed, -0.12);
    row.name = "a | b <script> & \"c\"";
    const GateResult result = result_with({row});
    EXPECT_THAT(gate_junit(result), HasSubstr("a | b &lt;script&gt; &amp; &quot;c&quot;"));
    EXPECT_THAT(gate_markdown(result), Not(HasSubstr("a | b")));
}

TEST(GateResultTest, JsonHasEveryPairAndNoInfinity) {
    GatedRow row = row_with(GateVerdict::kInconclusive, 0);
    MeasuredPair& pair = row.pairs.emplace_back();
    pair.base = 2;
    pair.head = 1;
    row.outcome.change = change_of({0.1}, {});
    const nlohmann::json json = gate_json(result_with({row}));
    EXPECT_EQ(json["schema"], kGateSchema);
    EXPECT_EQ(json["rows"][0]["pairs"][0]["base"], 2);
    EXPECT_TRUE(json["rows"][0]["change"]["high"].is_null());
    EXPECT_EQ(json["verdict"], "inconclusive");
}

}  // namespace
}  // namespace walrus::harness
