#include "harness/resilience/judgement.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "harness/resilience/history/test_history.h"

namespace walrus::harness {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// A kill that went well; `lost`: the last record is not in the log.
HandWritten killed(bool lost = false) {
    HandWritten written;
    written.ok(0).poll({{0, 0, 0, 1}}).begun().witnessed().unknown().healing().healed();
    written.ok(1).poll({{1, 0, 2, 1}});
    if (lost) return written.final_read({{0, 0, 0, 1}});
    return written.final_read({{0, 0, 0, 1}, {1, 0, 2, 1}});
}

TEST(Judgement, AllWell) {
    HandWritten written = killed();
    const ProofJudgement judgement = judge(written.done(), {.recovered_within_ns = 1'000'000'000});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kPassed) << judgement.reasons.front();
    EXPECT_THAT(judgement.reasons, IsEmpty());
}

TEST(Judgement, AnAnomalyIsASafetyViolationUnlessTheScenarioAllowsIt) {
    HandWritten written = killed(true);
    EXPECT_EQ(judge(written.done(), {}).outcome, ProofOutcome::kSafety);
    const ProofJudgement allowed = judge(written.history(), {.allow = {"lost-write"}});
    EXPECT_EQ(allowed.outcome, ProofOutcome::kPassed);
    EXPECT_THAT(allowed.expected, ElementsAre("lost-write"));
    EXPECT_THAT(judgement_text(written.history(), allowed),
                HasSubstr("(expected): acknowledged records are missing"));
}

TEST(Judgement, ALostRecordWithoutAnOffsetIsPointedOutIfOtherRecordsHaveOne) {
    History history = killed(true).done();
    const auto text = [&] { return judgement_text(history, judge(history, {})); };
    EXPECT_THAT(text(), ::testing::Not(HasSubstr("without an offset")));
    history.appends.back().offset.reset();
    EXPECT_THAT(text(), HasSubstr("1 of the lost records as delivered without an offset"));
    history.appends.front().offset.reset();
    EXPECT_THAT(text(), ::testing::Not(HasSubstr("without an offset")));
}

TEST(Judgement, AnExpectedAnomalyThatIsNotFoundProvesNothing) {
    HandWritten written = killed();
    const ProofJudgement judgement = judge(written.done(), {.expect = {"lost-write"}});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kInvalid);
    EXPECT_THAT(judgement.reasons, Contains(HasSubstr("lost-write was expected")));
}

TEST(Judgement, ADuplicateAfterTheClientGaveUpOnARecordIsNotBlamedOnTheSystem) {
    HandWritten written(1, 0);
    written.ok(0).begun().witnessed().unknown().healing().healed().ok(1);
    History history = written.final_read({{0, 0, 0, 1}, {1, 0, 2, 1}, {2, 0, 2, 1}}).done();
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kSafety);
    history.appends[1].why = "produce: Local: Message timed out";
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kInvalid);
}

TEST(Judgement, ACrashIsASafetyViolation) {
    HandWritten written = killed();
    written.history().crashes = {"n1 says: Assertion failed"};
    EXPECT_EQ(judge(written.done(), {}).outcome, ProofOutcome::kSafety);
}

TEST(Judgement, BeingLateIsALivenessViolation) {
    HandWritten written = killed();
    const ProofJudgement judgement = judge(written.done(), {.first_ack_within_ns = 1});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kLiveness);
    EXPECT_THAT(judgement.reasons, Contains(HasSubstr("more than 1 ns")));
}

TEST(Judgement, AGroupMustRecoverFromTheLastFaultOfASeries) {
    const auto outcome = [](std::uint64_t between_faults_ms, std::uint64_t after_faults_ms) {
        HandWritten written;
        written.ok(0).begun().witnessed().ok(1).healing().healed().after_ms(between_faults_ms);
        written.begun().witnessed().ok(2).healing().healed().ok(3).after_ms(after_faults_ms);
        written.group_poll({{0, 0, 0, 4}}, 0).final_read({{0, 0, 0, 4}});
        return judge(written.done(), {.recovered_within_ns = 1'000'000'000}).outcome;
    };
    EXPECT_EQ(outcome(800, 800), ProofOutcome::kPassed);
    EXPECT_EQ(outcome(800, 1'200), ProofOutcome::kLiveness);
    EXPECT_EQ(outcome(1'200, 800), ProofOutcome::kLiveness);
}

// Ten of seventeen scenarios failed so beside a build that used the whole machine.
TEST(Judgement, BeingLateOnABusyMachineProvesNothing) {
    HandWritten written = killed();
    written.history().busy = {"fault: other processes used 170 % of a CPU"};
    const ProofJudgement late = judge(written.done(), {.first_ack_within_ns = 1});
    EXPECT_EQ(late.outcome, ProofOutcome::kTooBusy);
    EXPECT_EQ(outcome_text(late.outcome), "inconclusive");
    EXPECT_THAT(late.reasons.front(), HasSubstr("other processes used 170 %"));
    EXPECT_THAT(late.reasons.back(), HasSubstr("more than 1 ns"));
    // In time is in time.
    EXPECT_EQ(judge(written.history(), {}).outcome, ProofOutcome::kPassed);
}

TEST(Judgement, ABusyMachineExcusesNoLoss) {
    HandWritten written = killed(true);
    written.history().busy = {"fault: other processes used 170 % of a CPU"};
    const ProofJudgement judgement = judge(written.done(), {.first_ack_within_ns = 1});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kSafety);
    EXPECT_THAT(judgement.reasons.front(), HasSubstr("lost-write"));
}

TEST(Judgement, ATopicThatCannotBeReadIsALivenessViolation) {
    HandWritten written = killed();
    written.history().polls.back().reached_end = false;
    written.history().polls.back().error = "no leader";
    const ProofJudgement judgement = judge(written.done(), {});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kLiveness);
    EXPECT_THAT(judgement.reasons, Contains(HasSubstr("read to its end: no leader")));
}

TEST(Judgement, TheTextShortensALongListOfReasons) {
    const History history = killed().done();
    ProofJudgement judgement = judge(history, {});
    for (int i = 1; i <= 100; ++i) judgement.reasons.push_back("reason " + std::to_string(i));
    EXPECT_THAT(judgement_text(history, judgement),
                HasSubstr("! reason 20\n  ! and 80 more; result.json lists all reasons\n"));
    EXPECT_EQ(judgement_json(history, judgement)["reasons"].size(), 100U);
}

TEST(Judgement, ANodeMayRefuseToStartWhereTheScenarioSaysSo) {
    HandWritten written;
    written.ok(0).poll({{0, 0, 0, 1}}).begun().witnessed().unknown().healing().final_read({});
    written.history().polls.back().reached_end = false;
    EXPECT_EQ(judge(written.done(), {}).outcome, ProofOutcome::kInvalid);
    EXPECT_EQ(judge(written.history(), {.may_refuse = true}).outcome, ProofOutcome::kPassed);
    written.history().header.nodes = 3;  // The other two should have served the read.
    EXPECT_EQ(judge(written.history(), {.may_refuse = true}).outcome, ProofOutcome::kInvalid);
}

TEST(Judgement, AFollowerThatCatchesUpIsAViolationOnlyIfReadsMustBeCurrent) {
    HandWritten written = killed();
    const PollOp whole = written.history().polls.back();
    written.final_read({{0, 0, 0, 1}});
    History& history = written.done();
    history.polls.back().node = "n2";
    history.polls.push_back(whole);
    history.polls.back().node = "n2";
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kSafety);
    history.header.has_lagging_reads = true;
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kPassed);
    EXPECT_EQ(judge(history, {.linearizable_reads = true}).outcome, ProofOutcome::kSafety);
}

TEST(Judgement, EveryNodeThatIsBackMustLeadToAllThereIs) {
    HandWritten written = killed();
    PollOp by_way_of = written.history().polls.back();
    by_way_of.node = "n2";
    by_way_of.reached_end = false;
    by_way_of.error = "no leader";
    written.history().polls.push_back(by_way_of);
    const ProofJudgement judgement = judge(written.done(), {});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kLiveness);
    EXPECT_THAT(judgement.reasons, Contains(HasSubstr("through n2: no leader")));
}

TEST(Judgement, ABusyHostExcusesSilenceButNotRejections) {
    HandWritten written = killed();
    History& history = written.done();
    history.outage = {.what = "topic 0 acknowledged no append"};
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kLiveness);
    history.busy = {"other processes used 170 % of a CPU"};
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kTooBusy);
    history.outage->is_rejecting = true;
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kLiveness);
}

TEST(Judgement, ARunThatEndedEarlyDoesNotAccuseTheSystem) {
    HandWritten written;
    History& history = written.ok(0).begun().witnessed().unknown().done();
    history.complete = false;
    EXPECT_EQ(judge(history, {.first_ack_within_ns = 1}).outcome, ProofOutcome::kInvalid);
    history.header.rules = 1;
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kLiveness);
}

TEST(Judgement, AFaultThatNeverFiredHasNoTimeLimit) {
    HandWritten written = killed();
    written.history().faults.back().witnessed_ns = 0;
    EXPECT_EQ(judge(written.done(), {.recovered_within_ns = 1}).outcome, ProofOutcome::kInvalid);
}

TEST(Judgement, AConsumerThatLagsOnABusyHostIsInconclusive) {
    HandWritten written;
    History& history = written.ok(0).final_read({{0, 0, 0, 1}}).done();
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kSafety);
    history.busy = {"other processes used 170 % of a CPU"};
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kTooBusy);
}

TEST(Judgement, AConsumedRecordMustStayEvenIfItWasNotAcknowledged) {
    HandWritten written;
    written.ok(0).unknown().poll({{0, 0, 0, 2}}).final_read({{0, 0, 0, 1}});
    const ProofJudgement judgement = judge(written.done(), {});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kSafety);
    EXPECT_EQ(judgement.verdict.lost_unacknowledged, 1U);
    EXPECT_EQ(judgement.verdict.lost_acknowledged(), 0U);
    EXPECT_EQ(judgement.verdict.unknown_found, 0U);
}

TEST(Judgement, AnAppendMayBeStoredAndConsumedAfterTheFinalRead) {
    HandWritten written;
    written.ok(0).unknown().final_read({{0, 0, 0, 1}}).poll({{0, 0, 0, 2}});
    EXPECT_EQ(judge(written.done(), {}).outcome, ProofOutcome::kPassed);
}

TEST(Judgement, AStaleReadIsReportedAndViolatesOnlyLinearizableReads) {
    HandWritten written;
    written.poll({}).ok(0).poll({{0, 0, 0, 1}}).poll({}).ok(1).poll({}).ok(2);
    const History& history = written.poll({{1, 0, 1, 2}}).final_read({{0, 0, 0, 3}}).done();
    const ProofJudgement lenient = judge(history, {});
    EXPECT_EQ(lenient.outcome, ProofOutcome::kPassed);
    EXPECT_EQ(lenient.verdict.read_stale, 1U);
    EXPECT_THAT(judgement_text(history, lenient), HasSubstr("stale reads"));
    EXPECT_EQ(judge(history, {.linearizable_reads = true}).outcome, ProofOutcome::kSafety);
}

TEST(Judgement, CopiesThatDifferAreASafetyViolation) {
    HandWritten written = killed();
    written.history().copies = {.compared = 4, .differ = {}};
    ProofJudgement judgement = judge(written.done(), {});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kPassed);
    EXPECT_THAT(judgement_text(written.history(), judgement), HasSubstr("4 pairs compared"));
    written.history().copies->differ = {"differ segment 1.1"};
    judgement = judge(written.history(), {});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kSafety);
    EXPECT_THAT(judgement.reasons, Contains(HasSubstr("replica-divergence: 1")));
}

TEST(Judgement, TheWorstReasonDecidesAndIsNamedFirst) {
    HandWritten written = killed(true);
    written.history().faults.back().witnessed_ns = 0;
    const ProofJudgement judgement = judge(written.done(), {});
    EXPECT_EQ(judgement.outcome, ProofOutcome::kSafety);
    EXPECT_THAT(judgement.reasons.front(), HasSubstr("lost-write: 1 (writer 0 record 2)"));
    EXPECT_THAT(judgement.reasons.back(), HasSubstr("was not observed to take effect"));
}

TEST(Judgement, TheDocumentHasEveryNameAndTheSameBytesEachTime) {
    HandWritten written = killed();
    const ProofJudgement judgement = judge(written.done(), {});
    const auto document = judgement_json(written.history(), judgement);
    EXPECT_EQ(document.at("anomalies").size(), kClientAnomalyKinds);
    EXPECT_EQ(document.at("outcome"), "passed");
    EXPECT_EQ(document.dump(), judgement_json(written.history(), judgement).dump());
}

TEST(Judgement, ADeliberateAbortIsNotPrintedAsAFailure) {
    HandWritten written(1, 0);
    History history = written.phase("steady").ok(0).fail().fail().fail().done();
    history.appends[1].why = history.appends[2].why = kAbortedOnPurpose;
    const std::string text = judgement_text(history, judge(history, {}));
    EXPECT_THAT(text, HasSubstr("1 acknowledged, 2 aborted on purpose, 1 failed,"));
    EXPECT_THAT(text, HasSubstr("4 appends, 2 aborted on purpose, 1 failed,"));
}

TEST(Judgement, AFaultThatMissedItsMomentProvesNothing) {
    History history = killed().done();
    FaultTiming& timing = history.faults[0].timing;
    timing = {.hit_ns = 50, .late_ns = 3, .max_late_ns = 3, .during = "drain"};
    history.steps = {{"drain", {10, 20}}, {"drain", {40, 60}}, {"other", {0, 100}}};
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kPassed);
    timing.hit_ns = 30;
    EXPECT_THAT(judge(history, {}).reasons, ElementsAre(HasSubstr("missed the step \"drain\"")));
    timing = {.hit_ns = 50, .late_ns = 4, .max_late_ns = 3};
    EXPECT_THAT(judge(history, {}).reasons, ElementsAre(HasSubstr("began 4 ns late")));
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kInvalid);
}

TEST(Judgement, ACommandWithoutEvidenceCountsOnlyIfTheClientsNoticedIt) {
    HandWritten written(1, 0);
    written.ok(0).begun().witnessed().ok(1).healing().healed().ok(2);
    History history = written.final_read({{0, 0, 0, 3}}).done();
    history.faults[0].doubt = "nothing changed";
    EXPECT_THAT(judgement_text(history, judge(history, {})), HasSubstr("not proved: an effect"));
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kPassed);
    history.faults[0].needs_evidence = true;
    EXPECT_THAT(judge(history, {}).reasons, ElementsAre(HasSubstr("had no visible effect")));
    history.appends[1].done_ns += 400'000'000;
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kPassed);
    history.busy = {"a compiler ran"};
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kInvalid);
    history.busy.clear();
    history.faults.push_back(history.faults[0]);
    history.faults[1].id = 1;
    history.faults[1].doubt.clear();
    EXPECT_EQ(judge(history, {}).outcome, ProofOutcome::kInvalid) << "fault 1 explains the delay";
}

TEST(Judgement, AnOperatorWhoseRequestsAllFailedProvesNothing) {
    History history = killed().done();
    history.operations.emplace_back().outcome = OperationOutcome::kRejected;
    EXPECT_THAT(judge(history, {}).reasons, Contains(HasSubstr("accepted no request")));
}

}  // namespace
}  // namespace walrus::harness
