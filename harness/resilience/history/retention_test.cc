// The checker on histories whose topics have a retention of 10 s.
#include "harness/resilience/history/retention.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "harness/resilience/history/history_checker.h"
#include "harness/resilience/history/test_history.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class RetentionTest : public ::testing::Test {
protected:
    RetentionTest() {
        written_.history().header.retention_ns = 10'000'000'000;
        written_.ok(0).ok(1).ok(2);
    }

    void audit(std::vector<RecordRun> runs) {
        History& history = written_.poll(std::move(runs)).history();
        history.audits.push_back(history.polls.back());
        history.polls.pop_back();
    }
    HistoryVerdict verdict() { return judge_history(written_.done()); }

    HandWritten written_;
};

TEST_F(RetentionTest, RecordsThatWereReadMayExpire) {
    written_.poll({{0, 0, 0, 3}}).after_ms(10'000).final_read({{2, 0, 2, 1}});
    EXPECT_THAT(verdict().found(), IsEmpty());
    EXPECT_EQ(verdict().expired, 2U);
    EXPECT_EQ(verdict().unchecked, 0U);
}

TEST_F(RetentionTest, RecordsThatAreDeletedTooEarlyAreLost) {
    written_.poll({{0, 0, 0, 3}}).after_ms(8'000).final_read({{2, 0, 2, 1}});
    EXPECT_EQ(verdict()[AnomalyKind::kLostWrite].count, 2U);
}

TEST_F(RetentionTest, ARecordThatReadersPassedOverIsLostAlthoughItHasExpired) {
    written_.group_poll({{0, 0, 0, 1}, {2, 0, 2, 1}}, 0).after_ms(20'000).final_read({});
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kLostWrite));
    EXPECT_THAT(verdict()[AnomalyKind::kLostWrite].examples, ElementsAre("writer 0 record 1"));
}

TEST_F(RetentionTest, AnAuditFindsARecordThatVanishedAfterItWasRead) {
    written_.poll({{0, 0, 0, 3}}).after_ms(5'000);
    audit({{1, 0, 1, 2}});
    written_.after_ms(20'000).final_read({});
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kLostWrite));
    EXPECT_EQ(verdict()[AnomalyKind::kLostWrite].count, 1U);
}

TEST_F(RetentionTest, AnAuditMayLackExpiredRecordsAndTheEndOfTheLog) {
    written_.poll({{0, 0, 0, 3}});
    audit({{0, 0, 0, 1}});
    written_.after_ms(10'000);
    audit({{2, 0, 2, 1}});
    written_.final_read({});
    EXPECT_THAT(verdict().found(), IsEmpty());
}

TEST_F(RetentionTest, ARecordThatOnlyAnAuditMissedIsAStaleRead) {
    audit({{1, 0, 1, 2}});
    written_.poll({{0, 0, 0, 3}}).final_read({{0, 0, 0, 3}});
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kStaleRead));
}

TEST_F(RetentionTest, RecordsThatExpireBeforeASlowConsumerComesAreUncheckedNotLost) {
    written_.after_ms(20'000).ok(3).poll({{3, 0, 3, 1}}).final_read({{3, 0, 3, 1}});
    EXPECT_THAT(verdict().found(), IsEmpty());
    EXPECT_EQ(verdict().expired_unread, 3U);
    EXPECT_EQ(verdict().unchecked, 3U);
}

TEST_F(RetentionTest, AGroupMustNotSkipARecordThatHasNotExpired) {
    audit({{0, 0, 0, 3}});
    written_.group_poll({{1, 0, 1, 2}}, 0).after_ms(20'000).final_read({});
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kPollSkip));
}

TEST_F(RetentionTest, AGroupMaySkipExpiredRecords) {
    audit({{0, 0, 0, 3}});
    written_.after_ms(20'000).group_poll({{1, 0, 1, 1}}, 0).final_read({});
    EXPECT_THAT(verdict().found(), IsEmpty());
}

TEST_F(RetentionTest, FinalReadsMayDifferOnlyInExpiredRecords) {
    written_.after_ms(20'000).ok(3).unknown().poll({{0, 0, 0, 4}});
    written_.final_read({{0, 0, 0, 4}}).final_read({{2, 0, 2, 2}}, 0, "n2");
    EXPECT_THAT(verdict().found(), IsEmpty());
    written_.final_read({{3, 0, 3, 2}}, 0, "n3");
    EXPECT_THAT(verdict().found(), ElementsAre(AnomalyKind::kReplicaDivergence));
}

TEST_F(RetentionTest, ATransactionMayExpireInPart) {
    for (AppendOp& append : written_.history().appends) append.ending_ns = 1;
    written_.poll({{0, 0, 0, 3}}).after_ms(20'000).final_read({{2, 0, 2, 1}});
    EXPECT_THAT(verdict().found(), IsEmpty());
}

TEST_F(RetentionTest, HalfATransactionIsFoundAfterItHasExpired) {
    for (AppendOp& append : written_.history().appends) append.ending_ns = 1;
    written_.group_poll({{1, 0, 1, 2}}, 0).after_ms(20'000).final_read({});
    EXPECT_EQ(verdict()[AnomalyKind::kHalfTransaction].count, 1U);
}

}  // namespace
}  // namespace walrus::harness
