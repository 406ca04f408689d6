#include "harness/resilience/matrix.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

ResilienceScenario scenario() {
    ResilienceScenario scenario;
    scenario.name = "silent-flip";
    scenario.systems.resize(2);
    scenario.systems[0].name = "walrusd";
    scenario.systems[1].name = "mutant";
    scenario.check.expect = {"corrupt"};
    scenario.check.expect_of = "mutant";
    return scenario;
}

ProofRun run_of(const std::string& system, ProofOutcome outcome, std::uint64_t corrupt) {
    ProofRun run{.system = system, .error = {}, .history = {}, .judgement = {}};
    run.history.header.begin_ns = 1;
    run.judgement.outcome = outcome;
    run.judgement.verdict.anomalies[static_cast<std::size_t>(AnomalyKind::kCorrupt)].count =
        corrupt;
    return run;
}

ProofResult result_of(ProofRun control, ProofRun mutant) {
    ProofResult result{.scenario = "silent-flip", .runs = {}, .skipped = {}};
    result.runs.push_back(std::move(control));
    result.runs.push_back(std::move(mutant));
    return result;
}

TEST(MutationMatrix, ADefectIsCaughtWhenOnlyTheDefectiveServerShowsIt) {
    const MatrixRow row = matrix_row(scenario(),
                                     result_of(run_of("walrusd", ProofOutcome::kPassed, 0),
                                               run_of("mutant", ProofOutcome::kPassed, 3)),
                                     "out/1");
    EXPECT_TRUE(row.caught) << row.why_not;
    EXPECT_THAT(row.found, ElementsAre("corrupt"));
    EXPECT_EQ(row.controls, "walrusd: passed");
    EXPECT_THAT(matrix_text({row}), HasSubstr("1 of 1 defects were caught"));
    EXPECT_EQ(matrix_json({row})["caught"], 1);
    EXPECT_THAT(matrix_page({row}, "out"), HasSubstr("href=\"1/report.html\""));
    MatrixRow odd = row;
    odd.bundle = "out/a#b";
    odd.defect = odd.title = odd.controls = odd.expected[0] = "<x>";
    EXPECT_THAT(matrix_page({odd}, "out"), HasSubstr("href=\"a%23b/report.html\""));
    EXPECT_THAT(matrix_page({odd}, "out"), ::testing::Not(HasSubstr("<x>")));
}

TEST(MutationMatrix, ADefectThatShowedNothingWasNotCaught) {
    const MatrixRow row = matrix_row(scenario(),
                                     result_of(run_of("walrusd", ProofOutcome::kPassed, 0),
                                               run_of("mutant", ProofOutcome::kInvalid, 0)),
                                     "out/1");
    EXPECT_FALSE(row.caught);
    EXPECT_THAT(matrix_text({row}), HasSubstr("0 of 1 defects were caught"));
}

// Then the scenario proves nothing about the defect.
TEST(MutationMatrix, ADefectThatTheSoundServerShowsTooWasNotCaught) {
    const MatrixRow row = matrix_row(scenario(),
                                     result_of(run_of("walrusd", ProofOutcome::kSafety, 1),
                                               run_of("mutant", ProofOutcome::kPassed, 1)),
                                     "out/1");
    EXPECT_FALSE(row.caught);
    EXPECT_THAT(row.why_not, HasSubstr("walrusd: safety violation"));
}

TEST(MutationMatrix, ADefectWithoutAControlWasNotCaught) {
    ResilienceScenario alone = scenario();
    alone.systems.erase(alone.systems.begin());
    ProofResult result{.scenario = "silent-flip", .runs = {}, .skipped = {}};
    result.runs.push_back(run_of("mutant", ProofOutcome::kPassed, 1));
    EXPECT_FALSE(matrix_row(alone, result, "out/1").caught);
}

}  // namespace
}  // namespace walrus::harness
