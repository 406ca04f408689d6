// Share groups in histories: what is an anomaly, and what is legal.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "harness/resilience/history/history_checker.h"
#include "harness/resilience/history/test_history.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Writer 0 has stored two records, and share group 0 has finished the one at offset 1.
class ShareGroups : public ::testing::Test {
protected:
    ShareGroups() {
        history().header.delivery_limit = 3;
        written_.ok(0).ok(1).final_read({{0, 0, 0, 2}});
        deliver(AcceptOutcome::kConfirmed, 1, 1);
    }

    // Adds a poll that returns one record, and the outcome of its ACCEPT.
    void deliver(AcceptOutcome outcome, std::uint32_t count = 1, std::uint32_t offset = 0) {
        written_.group_poll({{offset, 0, offset, 1}}, 0);
        history().accepts.push_back({.at_ns = history().polls.back().end_ns + 1,
                                     .acceptance = {0, offset, count, outcome}});
    }
    void report(ShareProgress progress) { history().share_progress = {{0, {progress}}}; }
    History& history() { return written_.history(); }
    HistoryVerdict verdict() { return judge_history(written_.done()); }

    HandWritten written_;
};

TEST_F(ShareGroups, RecordsMayBeFinishedInAnyOrder) {
    deliver(AcceptOutcome::kConfirmed);
    EXPECT_THAT(verdict().found(), IsEmpty());
    EXPECT_EQ(verdict().share_groups.at(0).confirmed, 2u);
}

TEST_F(ShareGroups, AFetchAfterAConfirmedAcceptMustNotReturnTheRecord) {
    deliver(AcceptOutcome::kConfirmed);
    written_.begun();
    deliver(AcceptOutcome::kConfirmed);
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kRedelivery));
    EXPECT_THAT(verdict()[AnomalyKind::kRedelivery].examples,
                ElementsAre("share group 0: offset 0 of topic 0 was delivered again after its "
                            "ACCEPT was confirmed"));
    EXPECT_THAT(verdict().fates, ElementsAre(RecordFate::kAnomalous, RecordFate::kKept));
}

TEST_F(ShareGroups, AFetchThatWasSentBeforeTheConfirmationMayReturnTheRecord) {
    written_.begun();
    deliver(AcceptOutcome::kConfirmed);
    deliver(AcceptOutcome::kFailed, 2);
    history().polls.back().begin_ns = history().accepts[1].at_ns - 1;
    EXPECT_THAT(verdict().found(), IsEmpty());
}

TEST_F(ShareGroups, AnUnconfirmedRecordMayBeRedeliveredOnlyAfterAFault) {
    deliver(AcceptOutcome::kUnknown);
    written_.begun();
    deliver(AcceptOutcome::kConfirmed);
    EXPECT_THAT(verdict().found(), IsEmpty());
    EXPECT_EQ(verdict().share_groups.at(0).redelivered, 1u);
    history().faults.clear();
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kRedelivery));
}

TEST_F(ShareGroups, TheDeliveryCountRevealsADeliveryThatNoMemberSaw) {
    deliver(AcceptOutcome::kConfirmed, 2);
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kRedelivery));
}

TEST_F(ShareGroups, ARecordThatWasNeverDeliveredIsUnseenWhateverTheCoordinatorReports) {
    report({.start_offset = 2, .lag = 0});
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kUnseen));
    history().complete = false;
    EXPECT_THAT(verdict().found(), IsEmpty());
}

TEST_F(ShareGroups, EachGroupMustReceiveEveryRecord) {
    deliver(AcceptOutcome::kConfirmed);
    history().header.groups = 2;
    EXPECT_EQ(verdict()[AnomalyKind::kUnseen].count, 2u);
}

TEST_F(ShareGroups, ARecordMustComeAgainAfterAFailedAccept) {
    written_.begun();
    deliver(AcceptOutcome::kFailed);
    report({.start_offset = 2, .lag = 0});
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kUnfinished));
}

TEST_F(ShareGroups, AnAcceptWithAnUnknownOutcomeNeedsTheCoordinatorsReport) {
    written_.begun();
    deliver(AcceptOutcome::kUnknown);
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kUnfinished));
    report({.start_offset = 0, .lag = 1});
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kUnfinished));
    report({.start_offset = 1, .lag = 1});
    EXPECT_THAT(verdict().found(), IsEmpty());
    report({.start_offset = 0, .lag = 0});
    EXPECT_THAT(verdict().found(), IsEmpty());
    EXPECT_EQ(verdict().share_groups.at(0).unconfirmed, 1u);
}

TEST_F(ShareGroups, ARecordMayBeArchivedAtTheDeliveryLimit) {
    written_.begun();
    report({.start_offset = 2, .lag = 0});
    deliver(AcceptOutcome::kFailed, 2);
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kUnfinished));
    deliver(AcceptOutcome::kFailed, 3);
    EXPECT_THAT(verdict().found(), IsEmpty());
    EXPECT_EQ(verdict().share_groups.at(0).archived, 1u);
}

TEST_F(ShareGroups, TheContentsOfADeliveryMustBeThoseOfTheLog) {
    deliver(AcceptOutcome::kConfirmed);
    PollOp& poll = history().polls.back();
    poll.runs[0].sequence = 1;
    EXPECT_EQ(verdict()[AnomalyKind::kInconsistentOffsets].count, 1u);
    poll.runs.clear();
    poll.damaged = {0};
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kCorrupt));
}

}  // namespace
}  // namespace walrus::harness
