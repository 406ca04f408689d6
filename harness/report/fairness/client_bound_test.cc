// How reports, verdicts and comparisons treat a client's limit and an unfinished rate search.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "harness/report/comparison/compare.h"
#include "harness/report/consistency.h"
#include "harness/report/expectations.h"
#include "harness/report/result_json.h"
#include "harness/report/sample_result.h"
#include "harness/report/tables.h"

namespace walrus::harness {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

void saturate_client(SystemResult& system) {
    for (Repetition& repetition : system.repetitions) {
        repetition.write.clients = {{.name = "worker a:1",
                                     .is_remote = true,
                                     .elapsed_ns = 1'000'000'000,
                                     .cpu_ns = 990'000'000,
                                     .threads = {{"producer", 950'000'000, 10'000'000}}}};
    }
}

std::string tables_after_storing(const RunResult& result) {
    const RunResult stored = nlohmann::json(result).get<RunResult>();
    return render_tables(stored, summarise(stored));
}

TEST(ClientBound, TheMaximumRateOfASaturatedClientIsALowerBound) {
    RunResult result = sample_stream_result(1, false);
    for (RowResult& row : result.rows) saturate_client(row.systems[0]);
    result.rows.back().row.expect = {"rate>1M", "rate>1"};
    const std::string text = tables_after_storing(result);
    EXPECT_THAT(text, HasSubstr(">=9,000"));
    EXPECT_THAT(text, Not(HasSubstr(">=5,000")));
    EXPECT_THAT(text, HasSubstr("the client is the bottleneck: thread producer of the worker a:1"));
    EXPECT_THAT(text, HasSubstr("worker a:1 0.99 (producer 0.95)"));
    const auto outcomes = check_expectations(result, summarise(result));
    EXPECT_TRUE(outcomes.at(0).is_client_bound);
    EXPECT_TRUE(outcomes.at(1).met);
}

TEST(ClientBound, OnlyAVerdictThatTheClientCannotExplainRemains) {
    RunResult result = sample_result(5);
    ASSERT_EQ(summarise(result)[0].judgement, Judgement::kFaster);
    saturate_client(result.rows[0].systems[0]);
    EXPECT_EQ(summarise(result)[0].judgement, Judgement::kFaster);
    saturate_client(result.rows[0].systems[1]);
    EXPECT_EQ(summarise(result)[0].judgement, Judgement::kNone);
}

TEST(ClientBound, ComparingTwoLimitsOfAClientRulesOutNoRegression) {
    RunResult result = sample_result(5);
    saturate_client(result.rows[0].systems[0]);
    EXPECT_EQ(compare_results(result, result, {})->gate, Gate::kInconclusive);
}

TEST(UnfinishedSearch, IsInconclusiveAndNotARateOfZero) {
    RunResult result = sample_stream_result(1, false);
    result.rows[0].row.measure = Measure::kMaxRate;
    WriteFigures& write = result.rows[0].systems[0].repetitions[0].write;
    write.search.resize(2);
    write.search[0].rate_per_s = write.search[1].rate_per_s = 700;
    write.search[0].sustained = true;
    const Line line = summarise(result)[0];
    EXPECT_EQ(line.repetitions + line.failed + line.rejected, 0U);
    EXPECT_THAT(tables_after_storing(result),
                HasSubstr("inconclusive: the rate search confirmed no rate"));
    write.sustained_rate_per_s = 700;
    EXPECT_THAT(contradictions(result), Contains(HasSubstr("the steps of the search confirm 0")));
}

TEST(Premises, CompareNeedsVerifiedRecordsAndASystemThatIsNoBaseline) {
    const RunResult before = sample_stream_result(5, false);
    RunResult after = before;
    ASSERT_EQ(compare_results(before, after, {})->gate, Gate::kOk);
    after.rows[0].systems[0].repetitions[0].checked = false;
    EXPECT_EQ(compare_results(before, after, {})->gate, Gate::kInconclusive);

    RunResult skipped = sample_result(5);
    skipped.rows[0].systems[0].skipped = "not installed";
    EXPECT_EQ(compare_results(skipped, sample_result(5), {})->gate, Gate::kInconclusive);
}

TEST(Premises, VerifyNoticesARemovedRow) {
    RunResult result = sample_stream_result(1, false);
    result.rows.pop_back();
    EXPECT_THAT(contradictions(result), Contains("/rows: has 2 rows, and the scenario has 3"));
}

TEST(Footer, PooledPercentilesAreNotCalledMedians) {
    const std::string text = tables_after_storing(sample_result(5));
    EXPECT_THAT(text, Not(HasSubstr("Results are medians")));
    EXPECT_THAT(text, HasSubstr("Latency percentiles are taken over the records of all"));
}

}  // namespace
}  // namespace walrus::harness
