#include "walrus/node/cluster/stop_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/coordinator_logs.h"

namespace walrus::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

cluster::ReplicaId copy_on(cluster::NodeId node) {
    return {node, 1000 + node};
}

class StopCheckTest : public ::testing::Test {
protected:
    StopCheckTest() {
        for (const cluster::NodeId id : {1, 2, 3}) add(id);
    }

    void add(cluster::NodeId id) {
        run(cluster::UpsertNode{.id = id, .boot = 100 + id, .disk = 1000 + id});
        voters_.push_back(id);
    }

    cluster::TopicId run(cluster::CommandBody body) {
        const auto result = state_.apply(state_.applied_index() + 1, {{}, std::move(body)});
        EXPECT_EQ(result.outcome, cluster::Outcome::kApplied);
        return result.topic;
    }
    // On all three.
    cluster::TopicId create(const std::string& name) {
        return run(cluster::CreateTopic{name, {}, on({copy_on(1), copy_on(2), copy_on(3)})});
    }
    void set(cluster::NodeId node, cluster::NodeState state) {
        run(cluster::SetNodeState{node, state, state_.node(node)->version});
    }
    static cluster::NextSegment on(std::vector<cluster::ReplicaId> copies) {
        const cluster::NodeId leader = copies.front().node;
        return {.leader = {leader, 100 + leader}, .replicas = std::move(copies)};
    }
    // Records whether the broker's replica is complete, as the broker itself would.
    void record(const cluster::SegmentKey& key, cluster::NodeId node, bool is_complete) {
        run(cluster::ChangeReplicas{
            .key = key,
            .expect_version = state_.segment(key)->version,
            .add = {is_complete ? copy_on(node) : cluster::ReplicaId{node, cluster::kNoDisk}},
            .holder = {node, 100 + node}});
    }
    void raise_to_version_9() {
        run(cluster::set_version_state({cluster::kClusterVersion9, cluster::kClusterVersion9}));
    }
    StopCheck check(cluster::NodeId node) {
        StopCheck check(state_, voters_, node, disks_);
        while (check.go_on()) {
        }
        return check;
    }

    cluster::ClusterState state_;
    std::vector<cluster::NodeId> voters_;
    cluster::DiskReports disks_;
};

TEST_F(StopCheckTest, UnsealedCompactionOutputIsNoReasonToWait) {
    for (const cluster::NodeId id : {4U, 5U}) add(id);
    create("/compacted/orders@1");
    set(3, cluster::NodeState::kDown);
    EXPECT_THAT(check(1).reasons(), IsEmpty());
}

TEST_F(StopCheckTest, OneOfTwoMayStopGracefullyWithItsCoordinatorLogs) {
    set(3, cluster::NodeState::kRemoved);
    voters_.pop_back();
    EXPECT_THAT(check(1).notes(), ElementsAre(HasSubstr("is unavailable until")));
    raise_to_version_9();
    run(cluster::CreateTopic{cluster::coordinator_log_name(1),
                             {.replication_factor = 2, .ack_quorum = 2, .min_ack = 2},
                             on({copy_on(1), copy_on(2)})});
    EXPECT_THAT(check(1).reasons(), IsEmpty());
    EXPECT_THAT(check(1).notes(), ElementsAre(HasSubstr("only after a graceful shutdown")));
    set(2, cluster::NodeState::kDown);
    EXPECT_THAT(check(1).reasons(), ElementsAre(HasSubstr("@coordinator")));
}

TEST_F(StopCheckTest, OneOfThreeMayGoAndNoSecondOne) {
    create("orders");
    for (const cluster::NodeId node : {1, 2, 3}) {
        EXPECT_THAT(check(node).reasons(), IsEmpty());
        EXPECT_THAT(check(node).notes(), IsEmpty());
    }
    set(3, cluster::NodeState::kDown);
    EXPECT_THAT(check(1).reasons(), ElementsAre(HasSubstr("only 1 of the 3"), HasSubstr("orders")));
    EXPECT_THAT(check(3).reasons(), IsEmpty()) << "it is down already";
    set(3, cluster::NodeState::kLive);
    EXPECT_THAT(check(1).reasons(), IsEmpty());
}

// The seal may wait for broker 1 because another broker's replica is lost, although it is listed.
TEST_F(StopCheckTest, AnUnfinishedSealIsAReasonToWait) {
    const cluster::SegmentKey key{create("orders"), 1};
    run(cluster::BeginSeal{key, state_.segment(key)->epoch});
    EXPECT_THAT(check(1).reasons(), ElementsAre(HasSubstr("orders")));
}

TEST_F(StopCheckTest, AFullFollowerDoesNotCountTowardsTheAckQuorum) {
    create("orders");
    disks_.set(3, {.is_any_low = true, .is_any_full = true, .are_all_full = true});
    EXPECT_THAT(check(1).reasons(), ElementsAre(HasSubstr("orders")));
    EXPECT_THAT(check(3).reasons(), IsEmpty());
}

TEST_F(StopCheckTest, AReplicaThatIsAlreadyMissingIsNoCostOfLosingABroker) {
    const cluster::Topic partition = *state_.topic(create("orders"));
    cluster::Segment segment = partition.last();
    segment.state = cluster::SegmentState::kSealed;
    segment.bytes = 1'000;
    segment.replicas.pop_back();
    for (const cluster::NodeId id : {1U, 2U, 3U, 4U}) disks_.set(id, {});
    const auto bytes_to_replace_broker_1 = [&] {
        SpaceCheck space(state_, disks_);
        space.visit(partition, segment);
        return space.loss_of(1).needed_bytes;
    };
    EXPECT_EQ(bytes_to_replace_broker_1(), 0U);
    add(4);
    EXPECT_EQ(bytes_to_replace_broker_1(), 1'000U);
}

TEST_F(StopCheckTest, ATopicWithOneCopyIsToldAndHoldsNobodyUp) {
    const cluster::TopicConfig config{.replication_factor = 1, .ack_quorum = 1, .min_ack = 1};
    run(cluster::CreateTopic{"lone", config, on({copy_on(2)})});
    EXPECT_THAT(check(2).reasons(), IsEmpty());
    EXPECT_THAT(check(2).notes(), ElementsAre(HasSubstr("lone")));
    EXPECT_THAT(check(1).notes(), IsEmpty());
}

TEST_F(StopCheckTest, WhoJoinsMustHaveLearntTheMetadata) {
    voters_ = {1, 2};
    EXPECT_THAT(check(1).reasons(), ElementsAre(HasSubstr("only 1 of the 2")));
    EXPECT_THAT(check(3).reasons(), IsEmpty());
}

// What is written goes on elsewhere, but nobody else has what was.
TEST_F(StopCheckTest, TheOnlyNodeThatServesARecordMustStay) {
    add(4);
    add(5);
    const cluster::TopicId topic = create("orders");
    const cluster::SegmentKey key{topic, 1};
    run(cluster::BeginSeal{key, state_.segment(key)->epoch});
    run(cluster::Seal{.key = key,
                      .expect_epoch = state_.segment(key)->epoch,
                      .content = {.length = 1, .bytes = 1, .chain = cluster::ChainHash{7}},
                      .holders = {copy_on(2), copy_on(3)},
                      .next = on({copy_on(1), copy_on(4), copy_on(5)})});
    EXPECT_THAT(check(2).reasons(), IsEmpty());
    set(3, cluster::NodeState::kDown);
    EXPECT_THAT(check(2).reasons(), ElementsAre(HasSubstr("orders")));
    EXPECT_THAT(check(1).reasons(), IsEmpty());
}

TEST_F(StopCheckTest, TheBrokerWithTheOnlyCompleteReplicaMustStay) {
    const cluster::SegmentKey key{create("orders"), 1};
    raise_to_version_9();
    const std::vector<cluster::ReplicaId> all = {copy_on(1), copy_on(2), copy_on(3)};
    run(cluster::SealAndOpen{
        key, state_.segment(key)->epoch, {1, 1, cluster::ChainHash{7}}, all, on(all)});
    record(key, 2, false);
    EXPECT_THAT(check(1).reasons(), IsEmpty());
    record(key, 3, false);
    EXPECT_THAT(check(1).reasons(), ElementsAre(HasSubstr("orders")));
    EXPECT_THAT(check(2).reasons(), IsEmpty());
    record(key, 3, true);
    EXPECT_THAT(check(1).reasons(), IsEmpty());
}

TEST_F(StopCheckTest, AFailedReplicaDoesNotCountTowardsTheAckQuorum) {
    const cluster::SegmentKey key{create("orders"), 1};
    raise_to_version_9();
    record(key, 3, false);
    EXPECT_THAT(check(1).reasons(), ElementsAre(HasSubstr("orders")));
    EXPECT_THAT(check(3).reasons(), IsEmpty());
}

TEST_F(StopCheckTest, AFailedReplicaOfAnUnfinishedSealIsAReasonToKeepTheDisks) {
    const cluster::SegmentKey key{create("orders"), 1};
    raise_to_version_9();
    record(key, 3, false);
    EXPECT_THAT(check(3).notes(), IsEmpty());
    run(cluster::BeginSeal{key, state_.segment(key)->epoch});
    EXPECT_THAT(check(3).reasons(), IsEmpty());
    EXPECT_THAT(check(3).notes(), ElementsAre(HasSubstr("keep its disks")));
}

TEST_F(StopCheckTest, ManyTopicsAreCountedAndAFewNamed) {
    for (int i = 0; i < 2'000; ++i) create("t" + std::to_string(i));
    set(3, cluster::NodeState::kDown);
    EXPECT_THAT(check(1).reasons().back(), HasSubstr("2000 partitions would become unavailable"));
    EXPECT_THAT(check(1).reasons().back(), HasSubstr("t0, t1, t2, t3, t4, ..."));
}

}  // namespace
}  // namespace walrus::node
