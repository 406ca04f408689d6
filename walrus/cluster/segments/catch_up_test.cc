// A broker that restarts keeps its place in open segments, and catches up.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/cluster/segments/testing/test_nodes.h"

namespace walrus::cluster {
namespace {

class CatchUp : public ::testing::Test {
protected:
    CatchUp() { topic_ = nodes_.create_topic(1); }

    void write(int count, std::size_t size = 1) {
        for (int i = 0; i < count; ++i) {
            const auto done = nodes_.done(nodes_.append(topic_, std::string(size, 'x')));
            EXPECT_EQ(done.value_or(AppendDone{.outcome = AppendOutcome::kBusy}).outcome,
                      AppendOutcome::kCommitted);
            nodes_.run();
        }
    }
    void kill(NodeId id) {
        nodes_.stop(id);
        nodes_.run(40);
    }
    void set_state(NodeId id, NodeState state) {
        nodes_.apply(SetNodeState{id, state, nodes_.state().node(id)->version});
        nodes_.settle();
    }
    // Does what a graceful shutdown and the next start do.
    void restart(NodeId id, int writes) {
        nodes_.node(id).expect_restart();
        set_state(id, NodeState::kDraining);
        nodes_.node(id).set_controller(false);
        for (NodeId other = 1; other <= 3; ++other)
            if (other != id) nodes_.node(other).set_controller(other == id % 3 + 1);
        kill(id);
        write(writes);
        nodes_.start(id);
        nodes_.run(100);
    }
    std::size_t segments() const { return nodes_.state().topic(topic_)->segments.size(); }
    std::size_t stored(NodeId id) {
        return nodes_.disk(id).copies[{topic_, nodes_.last(topic_).number}].batches.size();
    }

    TestNodes nodes_{3};
    TopicId topic_ = 0;
};

TEST_F(CatchUp, AFollowerThatReturnsGetsWhatItMissedWithoutARollover) {
    write(2);
    kill(3);
    write(50);
    EXPECT_EQ(nodes_.node(2).absent_followers().lagging(), std::vector<NodeId>{3});
    nodes_.start(3);
    nodes_.run(100);
    EXPECT_EQ(segments(), 1U);
    EXPECT_EQ(stored(3), 52U);
    EXPECT_TRUE(nodes_.node(2).absent_followers().lagging().empty());
    kill(2);
    write(1);
    EXPECT_EQ(stored(3), 53U);
}

TEST_F(CatchUp, LostMessagesOnlyDelayIt) {
    kill(3);
    write(5);
    int appends = 0;
    nodes_.lose = [&](const Message& message) {
        return message.to == 3 && std::holds_alternative<AppendRequest>(message.body) &&
               ++appends % 3 == 2;
    };
    nodes_.start(3);
    nodes_.run(200);
    EXPECT_EQ(segments(), 1U);
    EXPECT_EQ(stored(3), 5U);
}

TEST_F(CatchUp, ASpareBrokerReplacesTheFollower) {
    kill(3);
    write(3);
    nodes_.start(4);
    nodes_.run(200);
    EXPECT_TRUE(nodes_.last(topic_).has_replica(4));
    EXPECT_FALSE(nodes_.last(topic_).has_replica(3));
    EXPECT_TRUE(nodes_.node(4).holds_complete({topic_, 1}));
}

TEST_F(CatchUp, AFollowerThatStaysAwayLosesItsPlace) {
    kill(3);
    write(1);
    nodes_.run(6100);
    EXPECT_EQ(nodes_.last(topic_).replicas.size(), 2U);
}

TEST_F(CatchUp, AFollowerThatLacksTooMuchGetsANewSegment) {
    kill(3);
    write(65, std::size_t{1} << 20);
    nodes_.start(3);
    nodes_.run(200);
    EXPECT_EQ(nodes_.last(topic_).number, 2U);
    EXPECT_TRUE(nodes_.last(topic_).has_replica(3));
    EXPECT_TRUE(nodes_.node(3).holds_complete({topic_, 1}));
}

TEST_F(CatchUp, AFollowerThatLostAcknowledgedRecordsIsNotRefilledInPlace) {
    write(3);
    kill(3);
    write(1);
    nodes_.disk(3).copies.at({topic_, 1}).batches.resize(1);
    nodes_.start(3);
    nodes_.run(200);
    EXPECT_EQ(nodes_.last(topic_).number, 2U);
    EXPECT_EQ(nodes_.read_all(topic_).size(), 4U);
}

TEST_F(CatchUp, TheLeaderMayDieBeforeTheFollowerHasCaughtUp) {
    nodes_.node(1).set_controller(false);
    nodes_.node(2).set_controller(true);
    kill(3);
    write(10);
    nodes_.stop(1);
    nodes_.start(3);
    nodes_.run(100);
    write(1);
    EXPECT_EQ(nodes_.read_all(topic_).size(), 11U);
    EXPECT_TRUE(nodes_.node(3).holds_complete({topic_, 1}));
}

TEST_F(CatchUp, ARollingRestartAddsAtMostTwoSegmentsAndNoneWhileIdle) {
    write(1);
    for (NodeId id = 1; id <= 3; ++id) restart(id, 30);
    EXPECT_LE(segments(), 3U);
    EXPECT_EQ(nodes_.read_all(topic_).size(), 91U);
    for (NodeId id = 1; id <= 3; ++id) restart(id, 0);
    const std::size_t idle = segments();
    for (NodeId id = 1; id <= 3; ++id) restart(id, 0);
    EXPECT_EQ(segments(), idle);
    EXPECT_EQ(fault_of(nodes_.state().data()), std::nullopt);
    EXPECT_EQ(nodes_.disk(1).copies.size(), idle - 1);
}

TEST_F(CatchUp, ABrokerThatAnOperatorDrainsGetsNoNewReplicas) {
    write(1);
    set_state(1, NodeState::kDraining);
    nodes_.run(5);
    EXPECT_FALSE(nodes_.last(topic_).has_replica(1));
}

// With five replicas and an ack quorum of two, a seal needs four of them.
TEST(AbsentReplicas, AreLeftOutIfTheNextFailureCouldNotBeSealed) {
    TestState five(5);
    five.run(SetNodeState{5, NodeState::kDown, five.state.node(5)->version});
    const std::vector<ReplicaId> all{copy_on(1), copy_on(2), copy_on(3), copy_on(4), copy_on(5)};
    EXPECT_FALSE(may_keep_absent(five.state.data(), all, 2));
    EXPECT_TRUE(may_keep_absent(five.state.data(), all, 3));
    EXPECT_FALSE(may_keep_absent(five.state.data(), all, 5));
}

}  // namespace
}  // namespace walrus::cluster
