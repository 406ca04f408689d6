// Consumer groups and partitions in histories: what is an anomaly, and what is legal.
#include "harness/resilience/history/group_deliveries.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "harness/resilience/history/history_checker.h"
#include "harness/resilience/history/recovery.h"
#include "harness/resilience/history/test_history.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Returns a history in which writer 0 stored four records at offsets 0 to 3.
HandWritten four_records() {
    HandWritten written;
    written.ok(0).ok(1).ok(2).ok(3).final_read({{0, 0, 0, 4}});
    return written;
}

TEST(ConsumerGroups, RedeliveryAfterARebalanceIsLegal) {
    HandWritten written = four_records();
    written.group_poll({{0, 0, 0, 3}}, 0).group_poll({{1, 0, 1, 2}}, 1);
    written.group_poll({{2, 0, 2, 2}}, 1, 2);
    const HistoryVerdict verdict = judge_history(written.done());
    EXPECT_THAT(verdict.found(), IsEmpty());
    EXPECT_EQ(verdict.groups.at(0).received, 4u);
    EXPECT_EQ(verdict.groups.at(0).redelivered, 3u);
    EXPECT_EQ(verdict.groups.at(0).handovers, 2u);
}

TEST(ConsumerGroups, AMemberThatStartsAfterAnUnreadRecordSkipsIt) {
    HandWritten written = four_records();
    written.group_poll({{0, 0, 0, 2}}, 0).group_poll({{3, 0, 3, 1}}, 1);
    const HistoryVerdict verdict = judge_history(written.done());
    EXPECT_THAT(verdict.found(), ElementsAre(AnomalyKind::kPollSkip));
    EXPECT_THAT(verdict[AnomalyKind::kPollSkip].examples,
                ElementsAre("group 0 skipped writer 0 record 2 at offset 2 of topic 0"));
    EXPECT_THAT(verdict.fates, ElementsAre(RecordFate::kKept, RecordFate::kKept,
                                           RecordFate::kAnomalous, RecordFate::kKept));
}

TEST(ConsumerGroups, ALaterOffsetResetDoesNotHideASkip) {
    HandWritten written = four_records();
    written.group_poll({{0, 0, 0, 2}}, 0).group_poll({{3, 0, 3, 1}}, 1);
    written.group_poll({{0, 0, 0, 4}}, 2);
    EXPECT_EQ(judge_history(written.done())[AnomalyKind::kPollSkip].count, 1u);
}

TEST(ConsumerGroups, OverlappingPollsOfTwoMembersMayBeRecordedInAnyOrder) {
    HandWritten written = four_records();
    written.group_poll({{2, 0, 2, 2}}, 1).group_poll({{0, 0, 0, 2}}, 0);
    std::vector<PollOp>& polls = written.history().polls;
    polls[2].begin_ns = polls[1].begin_ns;
    EXPECT_THAT(judge_history(written.done()).found(), IsEmpty());
}

TEST(ConsumerGroups, EachGroupMustReceiveEveryRecord) {
    HandWritten written = four_records();
    written.group_poll({{0, 0, 0, 3}}, 0);
    written.history().header.groups = 2;
    const HistoryVerdict verdict = judge_history(written.done());
    EXPECT_THAT(verdict.found(), ElementsAre(AnomalyKind::kUnseen));
    EXPECT_EQ(verdict[AnomalyKind::kUnseen].count, 1u + 4u);
}

TEST(ConsumerGroups, AMemberMayNotGoBackWithinOneAssignment) {
    HandWritten written = four_records();
    written.group_poll({{0, 0, 0, 3}}, 0).group_poll({{1, 0, 1, 3}}, 0);
    EXPECT_THAT(judge_history(written.done()).found(), ElementsAre(AnomalyKind::kNonmonotonicPoll));
}

TEST(ConsumerGroups, ALostRecordAndAnAbortedOneAreNotSkipped) {
    HandWritten written;
    written.ok(0).ok(1).fail().ok(3).final_read({{0, 0, 0, 1}, {3, 0, 3, 1}});
    written.group_poll({{0, 0, 0, 1}, {3, 0, 3, 1}}, 0);
    const HistoryVerdict verdict = judge_history(written.done());
    EXPECT_THAT(verdict.found(), ElementsAre(AnomalyKind::kLostWrite));
    EXPECT_THAT(verdict.fates, ElementsAre(RecordFate::kKept, RecordFate::kLost,
                                           RecordFate::kFailed, RecordFate::kKept));
}

TEST(ConsumerGroups, AnIncompleteHistoryShowsNoSkip) {
    HandWritten written = four_records();
    written.group_poll({{3, 0, 3, 1}}, 1);
    written.history().complete = false;
    EXPECT_THAT(judge_history(written.done()).found(), IsEmpty());
}

TEST(ConsumerGroups, RecoveryWaitsForTheGroup) {
    HandWritten written;
    written.ok(0).begun().witnessed().healing().healed().ok(1);
    written.after_ms(700).group_poll({{0, 0, 0, 2}}, 0);
    EXPECT_GT(measure_recovery(written.done()).faults.at(0).recovered_ns.value_or(0), 700'000'000u);
}

TEST(Partitions, OrderIsCheckedPerWriterAndPartition) {
    HandWritten written(2, 0);
    written.history().header.partitions = 2;
    written.ok(1, 0, 1).ok(0, 0, 0).ok(0, 0, 1).final_read({{0, 0, 1, 1}}, 0);
    written.final_read({{0, 0, 2, 1}, {1, 0, 0, 1}}, 1);
    EXPECT_THAT(judge_history(written.done())[AnomalyKind::kNonmonotonicPoll].examples,
                ElementsAre("topic 0 partition 1 offset 1: writer 0 record 0 is stored after "
                            "writer 0 record 2"));
}

TEST(Partitions, AnIdlePartitionIsNotUnavailable) {
    HandWritten written(3, 0);
    written.history().header.partitions = 3;
    written.phase("steady").ok(0, 0, 0).ok(0, 0, 1).ok(0, 0, 2);
    written.begun().witnessed().healing().healed().phase("healed");
    written.ok(1, 0, 0).after_ms(900).ok(1, 0, 1);
    RecoveryFigures figures = measure_recovery(written.done());
    EXPECT_LT(figures.faults.at(0).first_ack_ns.value_or(kUnavailableNs), kUnavailableNs);
    for (const TopicAvailability& topic : figures.topics) EXPECT_EQ(topic.unavailable_ns, 0u);

    // The same partition is unavailable if its append had to wait that long.
    written.history().appends.back().sent_ns -= 900'000'000;
    figures = measure_recovery(written.history());
    EXPECT_GT(figures.faults.at(0).first_ack_ns.value_or(0), 900'000'000u);
    EXPECT_GT(figures.topics.at(1).unavailable_ns, 900'000'000u);
}

}  // namespace
}  // namespace walrus::harness
