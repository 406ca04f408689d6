#include "harness/resilience/history/operation_checker.h"

#include <gmock/gmock.h>

#include "harness/driver/scratch_directory.h"
#include "harness/resilience/history/history_writer.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// The topic starts with one partition and one acknowledged record.
class OperationChecker : public ::testing::Test {
public:
    using enum OperationKind;
    using enum OperationOutcome;

    OperationChecker() {
        send({.kind = kCreate, .partitions = 1, .retention_ms = kLongRetentionMs});
        send({.kind = kWrite, .retention_ms = kLongRetentionMs, .offset = 0});
        partition().replicas = {1, 2};
        partition().records[0] = "2";
    }

    // Adds a request that starts after the response to the previous one.
    Operation& send(Operation operation, OperationOutcome outcome = kAccepted) {
        operation.id = operations.size() + 1;
        operation.topic = "t";
        operation.begin_ns = 10 * operation.id;
        operation.end_ns = operation.begin_ns + 5;
        operation.outcome = outcome;
        return operations.emplace_back(std::move(operation));
    }
    InspectedPartition& partition() { return topic.partitions.front(); }
    TopicFindings findings() const { return check_topic(operations, topic); }

    std::vector<Operation> operations;
    InspectedTopic topic{"t", {1, 2, 3}, std::vector<InspectedPartition>(1), kLongRetentionMs};
};

TEST_F(OperationChecker, ARecordMayDisappearOnlyAfterARequestThatWasNotRejected) {
    EXPECT_TRUE(findings().is_safe());
    partition().records.clear();
    for (const OperationKind kind : {kCreate, kAlter, kPurge, kDelete}) {
        Operation& request = send({.kind = kind, .retention_ms = 1, .offset = 1}, kUnknown);
        EXPECT_TRUE(findings().is_safe());
        request.outcome = kRejected;
        EXPECT_THAT(findings().lost, ElementsAre("operation 2 (write) at offset 0 of t-0"));
    }
}

TEST_F(OperationChecker, APurgeCoversOnlyTheLowerOffsetsOfItsPartition) {
    partition().records.clear();
    send({.kind = kPurge, .offset = 0});
    send({.kind = kPurge, .partition = 1, .offset = 1});
    EXPECT_EQ(findings().lost.size(), 1U);
}

TEST_F(OperationChecker, AShortRetentionCountsUntilTheLeaderReportsItsSuccessor) {
    partition().records.clear();
    send({.kind = kAlter, .retention_ms = 1});
    send({.kind = kAlter, .retention_ms = ++topic.retention_ms});
    send({.kind = kWrite, .retention_ms = 1, .offset = 1});
    send({.kind = kWrite, .retention_ms = topic.retention_ms, .offset = 2});
    EXPECT_THAT(findings().lost, ElementsAre(HasSubstr("offset 2")));
}

TEST_F(OperationChecker, APurgedRecordMustBeGone) {
    send({.kind = kPurge, .offset = 1});
    EXPECT_THAT(findings().wrong, ElementsAre(HasSubstr("still has offset 0")));
}

TEST_F(OperationChecker, ARecreatedTopicHasOnlyItsOwnRecords) {
    send({.kind = kDelete});
    send({.kind = kCreate, .partitions = 1, .retention_ms = ++topic.retention_ms});
    send({.kind = kWrite, .retention_ms = topic.retention_ms, .offset = 0});
    EXPECT_THAT(findings().wrong, ElementsAre(HasSubstr("after operation 3 (delete)")));
    EXPECT_THAT(findings().lost, ElementsAre(HasSubstr("operation 5")));
    partition().records[0] = "5";
    EXPECT_TRUE(findings().is_safe());
    partition().records[1] = "5";
    EXPECT_THAT(findings().wrong, ElementsAre(HasSubstr("was not written there")));
}

TEST_F(OperationChecker, ATopicExistsExactlyUntilItIsDeleted) {
    Operation& deletion = send({.kind = kDelete});
    partition().records.clear();
    EXPECT_THAT(findings().wrong, ElementsAre("topic t exists after operation 3 (delete)"));
    topic.partitions.clear();
    EXPECT_TRUE(findings().is_safe());
    deletion.outcome = kRejected;
    EXPECT_THAT(findings().wrong, ElementsAre("topic t is missing after operation 1 (create)"));
}

TEST_F(OperationChecker, ARejectedRequestChangesNothing) {
    send({.kind = kCreate, .partitions = 2, .retention_ms = 7}, kRejected);
    send({.kind = kWrite, .retention_ms = 7}, kUnknown);
    topic.retention_ms = 7;
    topic.partitions.resize(2);
    EXPECT_THAT(findings().wrong,
                ElementsAre(HasSubstr("rejected operation 3"), HasSubstr("retention.ms=7"),
                            HasSubstr("2 partitions")));
}

TEST_F(OperationChecker, AnInterruptedRequestTakesEffectCompletelyOrNotAtAll) {
    send({.kind = kGrow, .partitions = 3}, kUnknown);
    for (const std::size_t count : {1U, 2U, 3U}) {
        topic.partitions.resize(count);
        EXPECT_EQ(findings().is_safe(), count != 2);
    }
}

TEST_F(OperationChecker, AnEarlierRequestMayWinOnlyIfItOverlapsOrHasNoOutcome) {
    send({.kind = kAlter, .retention_ms = ++topic.retention_ms});
    send({.kind = kAlter, .retention_ms = 1});
    EXPECT_FALSE(findings().is_safe());
    operations[2].outcome = kUnknown;
    EXPECT_TRUE(findings().is_safe());
    operations[2].outcome = kAccepted;
    operations[2].end_ns = operations[3].end_ns;
    EXPECT_TRUE(findings().is_safe());
}

TEST_F(OperationChecker, ASecondCreationAndAnInvalidConfigMustBeRejected) {
    send({.partitions = 1, .retention_ms = ++topic.retention_ms, .has_invalid_config = true});
    EXPECT_THAT(findings().wrong, ElementsAre(HasSubstr("invalid config"), HasSubstr("by both")));
}

TEST_F(OperationChecker, AReassignmentMustReachItsBrokersUnlessOneHasLeft) {
    send({.kind = kReassign, .replicas = {3, 2}});
    EXPECT_THAT(findings().wrong, ElementsAre(HasSubstr("on brokers [1, 2]")));
    partition().replicas = {2, 3};
    EXPECT_TRUE(findings().is_safe());
    partition().is_reassigning = true;
    EXPECT_EQ(findings().unfinished.size(), 1U);
    topic.brokers = {1, 2};
    EXPECT_TRUE(findings().unfinished.empty());
}

TEST_F(OperationChecker, AMoveMustReachItsDirectory) {
    send({.kind = kMove, .broker = 1, .directory = "/b"});
    partition().directories = {{1, "/a"}, {2, "/a"}};
    EXPECT_THAT(findings().wrong, ElementsAre(HasSubstr("in /a after operation 3 (move)")));
    partition().directories[1] = "/b";
    EXPECT_TRUE(findings().is_safe());
    partition().is_moving = true;
    EXPECT_EQ(findings().unfinished.size(), 1U);
}

TEST_F(OperationChecker, APartitionMayLeaveAFailedDisk) {
    send({.kind = kMove, .broker = 1, .directory = "/b"});
    partition().directories = {{1, "/a"}};
    History history;
    history.operations = operations;
    history.inspected_topics = {topic};
    for (const std::string kind : {"kill", "eio-on-sync", "corrupt"}) {
        history.faults = {{.kind = kind}};
        HistoryVerdict verdict;
        check_operations(history, verdict);
        EXPECT_EQ(verdict.found().empty(), kind != "kill");
    }
}

TEST_F(OperationChecker, AFewAcceptedRequestsAmongManyTimeoutsProveNothing) {
    EXPECT_EQ(lack_of_operations(operations), "");
    for (int i = 0; i < 34; ++i) send({.kind = kGrow}, kUnknown).error = "a timeout";
    EXPECT_THAT(lack_of_operations(operations), HasSubstr("only 2 of the operator's 36"));
}

TEST_F(OperationChecker, ASavedHistoryHasTheAnomaliesInItsVerdict) {
    send({.kind = kGrow, .partitions = 2});
    partition().records.clear();
    const ScratchDirectory scratch;
    const std::string path = scratch.path() + "/history.jsonl";
    const auto writer = HistoryWriter::create(path, {.topics = 1, .writers = 1, .begin_ns = 1});
    ASSERT_TRUE(writer);
    for (const Operation& operation : operations) (*writer)->operation(operation);
    (*writer)->inspected_topic(topic);
    (*writer)->end(100);
    const auto history = read_history(path);
    ASSERT_TRUE(history) << history.error().message;
    EXPECT_THAT(judge_history(*history).found(),
                ElementsAre(AnomalyKind::kLostWrite, AnomalyKind::kWrongTopicState));
}

}  // namespace
}  // namespace walrus::harness
