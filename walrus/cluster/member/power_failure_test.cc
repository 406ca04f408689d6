// A power failure removes whole replicas of a durability class that is weaker than disk.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "walrus/cluster/member/test_members.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

class PowerFailureTest : public ::testing::Test {
protected:
    // Every replica has to acknowledge, so the response of one replica is enough for a fence.
    void create_topic(std::uint32_t replicas, std::uint64_t segment_records = 1000) {
        cluster::TopicConfig config = single_config();
        config.replication_factor = config.ack_quorum = config.min_ack = replicas;
        config.durability = cluster::Durability::kProcess;
        config.limits.max_records = segment_records;
        topic_ = members_.create_topic(1, "t", config);
        for (const std::string& record : records_) ASSERT_TRUE(members_.append(topic_, record));
    }
    void cut_power(cluster::NodeId id) { members_.cut_power(id, testing::Unsynced::kDrop); }
    const cluster::Topic& partition(cluster::NodeId at) {
        return *members_[at].state().topic(topic_);
    }

    // Cuts the power of the leader while the only follower is down, so that the leader is the first
    // to answer the fence.  `meanwhile` runs after the leader has started again.
    template <class Meanwhile>
    void expect_no_loss(Meanwhile meanwhile) {
        ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
        create_topic(2);
        const cluster::Segment segment = partition(1).last();
        const cluster::NodeId leader = segment.leader.node;
        const cluster::NodeId follower = segment.replicas[segment.replicas[0].node == leader].node;
        members_.kill(follower);
        cut_power(leader);
        ASSERT_TRUE(members_.start(leader));
        meanwhile(leader);
        members_.run_for(15'000);
        EXPECT_EQ(partition(leader).first().state, cluster::SegmentState::kSealing);
        ASSERT_TRUE(members_.start(follower));
        EXPECT_EQ(members_.append(topic_, "next"), Offset{records_.size()});
        records_.emplace_back("next");
        members_.run_for(1000);
        EXPECT_EQ(members_.read_anywhere(topic_), records_);
    }

    void restart_lone_broker_after_power_cut() {
        cut_power(1);
        ASSERT_TRUE(members_.start(1));
        ASSERT_TRUE(members_.wait_for_live(1));
    }

    TestMembers members_{testing::test_seed()};
    cluster::TopicId topic_ = 0;
    std::vector<std::string> records_ = {"a", "b", "c"};
};

TEST_F(PowerFailureTest, AVanishedReplicaDoesNotEndItsSegment) {
    expect_no_loss([](cluster::NodeId) {});
}

TEST_F(PowerFailureTest, TheBrokerRemembersTheFailureIfItStopsBeforeItIsUpToDate) {
    expect_no_loss([&](cluster::NodeId leader) {
        members_.kill(leader);
        ASSERT_TRUE(members_.start(leader));
        ASSERT_TRUE(members_.stop(leader));
        ASSERT_TRUE(members_.start(leader));
    });
}

TEST_F(PowerFailureTest, AVanishedReplicaStaysLossyAfterALaterRestart) {
    expect_no_loss([&](cluster::NodeId leader) {
        members_.run_for(15'000);
        members_.kill(leader);
        ASSERT_TRUE(members_.start(leader));
    });
}

TEST_F(PowerFailureTest, TheOffsetsOfAVanishedLoneReplicaAreNotReused) {
    ASSERT_TRUE(members_.make_cluster({1}));
    create_topic(1);
    restart_lone_broker_after_power_cut();
    EXPECT_EQ(members_.append(topic_, "next"), Offset{1000});
}

TEST_F(PowerFailureTest, ASealedSegmentThatVanishedEverywhereIsGivenUp) {
    ASSERT_TRUE(members_.make_cluster({1}));
    create_topic(1, 2);
    ASSERT_EQ(partition(1).first().length, 2U);
    restart_lone_broker_after_power_cut();
    EXPECT_EQ(members_.append(topic_, "next"), Offset{4});
    // The broker reports its short replicas of sealed segments every 2.5 s.
    EXPECT_TRUE(members_.run_until([&] { return partition(1).first().lost_records == 2; }, 3'000));
}

TEST_F(PowerFailureTest, ASealedSegmentWaitsForTheOnlyReplicaThatStillHasIt) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    create_topic(2, 2);
    const cluster::Segment segment = partition(1).first();
    ASSERT_EQ(segment.length, 2U);
    const cluster::NodeId kept = segment.replicas[0].node;
    const cluster::NodeId emptied = segment.replicas[1].node;
    cut_power(emptied);
    members_.kill(kept);
    ASSERT_TRUE(members_.start(emptied));
    members_.run_for(180'000);
    EXPECT_EQ(partition(emptied).first().length, 2U);
    ASSERT_TRUE(members_.start(kept));
    members_.run_for(15'000);
    EXPECT_TRUE(members_.read(emptied, topic_, Offset{0}));
}

TEST_F(PowerFailureTest, ABrokerThatHasReturnedCountsInTheNextFailover) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    cluster::TopicConfig config = triple_config();
    config.durability = cluster::Durability::kProcess;
    topic_ = members_.create_topic(1, "t", config);
    ASSERT_EQ(members_.append(topic_, "a"), Offset{0});
    const cluster::NodeId returning = partition(1).last().leader.node;
    cut_power(returning);
    ASSERT_EQ(members_.append(topic_, "b"), Offset{1});
    ASSERT_TRUE(partition(returning % 3 + 1).last().has_replica(returning));
    ASSERT_TRUE(members_.start(returning));
    members_.run_for(15'000);
    members_.kill(partition(returning).last().leader.node);
    EXPECT_EQ(members_.append(topic_, "c", 10'000), Offset{2});
}

TEST_F(PowerFailureTest, ACopyOfASealedSegmentIsSyncedBeforeItCounts) {
    ASSERT_TRUE(members_.make_cluster({1, 2}));
    // The copy takes many messages, so the sync of its promise covers only the first ones.
    records_.assign(100, std::string(32 << 10, 'x'));
    create_topic(1, 100);
    ASSERT_TRUE(members_.run_until([&] { return partition(1).first().length == 100; }));
    const cluster::NodeId source = partition(1).first().replicas[0].node;
    const cluster::NodeId target = 3 - source;
    members_[target].operate({.kind = OperationKind::kRemove, .node = source}, 20'000,
                             [](const Result<std::string>&) {});
    ASSERT_TRUE(members_.run_until([&] { return !partition(target).first().has_replica(source); }));
    cut_power(target);
    ASSERT_TRUE(members_.start(target));
    members_.run_for(15'000);
    EXPECT_EQ(partition(target).first().length, 100U);
    EXPECT_TRUE(members_.read(target, topic_, Offset{99}));
}

TEST_F(PowerFailureTest, ALaterKillIsNotTakenForAPowerFailure) {
    ASSERT_TRUE(members_.make_cluster({1}));
    create_topic(1);
    restart_lone_broker_after_power_cut();
    const std::optional<Offset> before = members_.append(topic_, "before");
    ASSERT_TRUE(before);
    members_.run_for(1000);
    members_.kill(1);
    ASSERT_TRUE(members_.start(1));
    EXPECT_EQ(members_.append(topic_, "after"), *before + 1);
}

}  // namespace
}  // namespace walrus::member
