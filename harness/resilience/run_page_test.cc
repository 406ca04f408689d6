#include "harness/resilience/run_page.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "harness/resilience/history/test_history.h"
#include "harness/resilience/run_headline.h"
#include "harness/resilience/suite_page.h"
#include "harness/resilience/time_charts.h"

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// Returns a run with one fault, in which the first `kept` of `acknowledged` records survive.
ProofRun run_that_keeps(std::uint64_t kept, std::uint64_t acknowledged,
                        const std::string& system = "sut", const ResilienceCheck& check = {}) {
    HandWritten written(1, 0);
    written.ok(0).begun().witnessed().ok(1).healing().healed();
    for (std::uint64_t offset = 2; offset < acknowledged; ++offset) written.ok(offset);
    written.final_read({{0, 0, 0, kept}});
    return judge_run(system, written.done(), check);
}

ProofResult scenario_result(std::vector<ProofRun> runs, const std::string& name = "cut") {
    return {.scenario = name, .runs = std::move(runs), .skipped = {}, .title = "A power cut"};
}

TEST(RunPage, DrawsARecordAtItsOutcomeHoweverLongItWaitedInTheClient) {
    ProofRun run = run_that_keeps(40, 50);
    const std::string prompt = records_chart(run);
    for (AppendOp& append : run.history.appends) append.due_ns = append.sent_ns = 1;
    EXPECT_EQ(records_chart(run), prompt);
}

TEST(RunPage, StartsWithTheLossAndDrawsIt) {
    const std::string page = render_run_page(scenario_result({run_that_keeps(1'956, 2'885)}));
    EXPECT_THAT(page, HasSubstr("<main>\n<header class=\"r-verdict r-violation\">\n"
                                "<h1>sut lost 929 of 2,885 acknowledged records</h1>"));
    EXPECT_THAT(page, HasSubstr("safety violation</span>A power cut"));
    EXPECT_THAT(page, HasSubstr("<path class=\"r-area r-lost\""));
    EXPECT_THAT(page, HasSubstr("<b>929</b> lost"));
    EXPECT_THAT(page, HasSubstr(">kill n1</text>"));
    EXPECT_THAT(page, HasSubstr("records are out of order"));
}

TEST(RunPage, APassedRunDrawsNoLoss) {
    const std::string page = render_run_page(scenario_result({run_that_keeps(5, 5)}));
    EXPECT_THAT(page, HasSubstr("r-passed\">\n<h1>sut kept all 5 acknowledged records</h1>"));
    EXPECT_THAT(page, Not(HasSubstr("r-area r-lost")));
}

TEST(RunPage, TheWorstSystemLeadsAndAllShareOneTable) {
    const std::string page = render_run_page(
        scenario_result({run_that_keeps(5, 5, "good"), run_that_keeps(4, 5, "bad")}));
    EXPECT_THAT(page, HasSubstr("<h1>bad lost 1 of 5 acknowledged records</h1>"));
    EXPECT_THAT(page, HasSubstr("<th>bad</th><th>good</th>"));
}

TEST(RunPage, ItsSizeDoesNotGrowWithTheRecordsAndOneLossStaysVisible) {
    const std::string small = render_run_page(scenario_result({run_that_keeps(499, 500)}));
    const std::string large = render_run_page(scenario_result({run_that_keeps(19'999, 20'000)}));
    EXPECT_LT(large.size(), small.size() + 10'000);
    EXPECT_THAT(large, HasSubstr("<path class=\"r-area r-lost\""));
}

TEST(RunPage, NamesStayText) {
    ProofResult result = scenario_result({run_that_keeps(4, 5, "<x>")}, "<x>");
    result.title = "<x>";
    result.skipped = {"<x>"};
    result.runs[0].error = "<x>";
    result.runs[0].history.faults[0].node = "<x>";
    EXPECT_THAT(render_run_page(result), Not(HasSubstr("<x>")));
    const SuitePage suite{
        .directory = "out", .title = "<x>", .rows = suite_rows(result, "out/<x>")};
    EXPECT_THAT(render_suite_page(suite), Not(HasSubstr("<x>")));
}

TEST(RunHeadline, NeverClaimsMoreThanTheRunProved) {
    EXPECT_EQ(headline_of(run_that_keeps(4, 5, "sut", {.allow = {"lost-write"}})).sentence,
              "sut lost 1 of 5 acknowledged records, as the scenario allows");
    EXPECT_EQ(headline_of(run_that_keeps(5, 5, "sut", {.first_ack_within_ns = 1})).sentence,
              "sut kept all 5 acknowledged records, but did not recover in time");
    EXPECT_EQ(headline_of(run_that_keeps(5, 5, "sut", {.expect = {"duplicate"}})).sentence,
              "sut kept all 5 acknowledged records, but the run proves nothing");

    HandWritten skipping;
    skipping.ok(0).ok(1).group_poll({{1, 0, 1, 1}}, 0).final_read({{0, 0, 0, 2}});
    EXPECT_EQ(headline_of(judge_run("sut", skipping.done(), {})).sentence,
              "sut lost none of 2 acknowledged records, but made consumers skip 1 record");
    skipping.history().polls.back().reached_end = false;
    EXPECT_EQ(headline_of(judge_run("sut", skipping.history(), {})).sentence,
              "sut left 2 of 2 acknowledged records unreadable");
    EXPECT_EQ(headline_of({.system = "sut", .error = "x", .history = {}, .judgement = {}}).sentence,
              "sut could not be tested");
}

TEST(SuitePage, ViolationsComeFirstAndLinkToTheirReports) {
    SuitePage suite{.directory = "out",
                    .rows = suite_rows(scenario_result({run_that_keeps(5, 5)}), "out/good")};
    suite.rows.push_back(suite_rows(scenario_result({run_that_keeps(5, 5)}), "out/fine").at(0));
    EXPECT_THAT(render_suite_page(suite), HasSubstr("<h1>All 2 runs passed</h1>"));
    suite.not_started = 1;
    EXPECT_THAT(render_suite_page(suite), HasSubstr("<h1>2 of 3 runs passed"));
    suite.rows.push_back(suite_rows(scenario_result({run_that_keeps(4, 5)}), "out/bad #1").at(0));
    const std::string page = render_suite_page(suite);
    EXPECT_THAT(page, HasSubstr("<h1>1 of 3 runs found a violation</h1>"));
    EXPECT_LT(page.find("href=\"bad%20%231/report.html\""), page.find("href=\"good/report.html\""));
}

}  // namespace
}  // namespace walrus::harness
