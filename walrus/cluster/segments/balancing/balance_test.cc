#include "walrus/cluster/segments/balancing/balance.h"

#include <gtest/gtest.h>

#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/cluster/segments/testing/test_nodes.h"

namespace walrus::cluster {
namespace {

std::map<NodeId, int> shares(const ClusterState& state) {
    std::map<NodeId, int> led;
    for (const auto& [id, topic] : state.data().topics) ++led[topic.last().leader.node];
    return led;
}

TEST(Balance, OneLeaderOfAllGivesTheOthersTheirShare) {
    TestState state;
    for (int i = 0; i < 7; ++i) state.create("t" + std::to_string(i));
    const auto moves = plan_balance(state.state.data(), 100);
    std::map<NodeId, int> taken;
    for (const LeaderMove& move : moves) {
        EXPECT_EQ(move.from, 1U);
        ++taken[move.to];
    }
    EXPECT_EQ(taken, (std::map<NodeId, int>{{2, 2}, {3, 2}}));
    EXPECT_EQ(plan_balance(state.state.data(), 3).size(), 3U);
}

TEST(Balance, NothingMovesThatWouldOnlyMoveTheExcess) {
    TestState state;
    state.create("a");
    EXPECT_TRUE(plan_balance(state.state.data(), 100).empty());
}

TEST(Balance, LeadersSpreadAfterAWhileOfCalmAndLoseNothing) {
    TestNodes nodes(3);
    std::vector<TopicId> topics;
    for (int i = 0; i < 6; ++i) {
        NextSegment next = TestState::next_on(1);
        next.leader.boot = nodes.state().node(1)->boot;
        topics.push_back(nodes.apply(CreateTopic{"t" + std::to_string(i), {}, next}).topic);
    }
    nodes.settle();
    for (const TopicId topic : topics) nodes.append(topic, "a");
    nodes.run(500);
    EXPECT_EQ(shares(nodes.state()), (std::map<NodeId, int>{{1, 6}}));
    nodes.run(300);
    EXPECT_EQ(shares(nodes.state()), (std::map<NodeId, int>{{1, 2}, {2, 2}, {3, 2}}));
    for (const TopicId topic : topics) {
        nodes.append(topic, "b");
        EXPECT_EQ(nodes.read_all(topic), (std::vector<std::string>{"a", "b"}));
    }
    const Index before = nodes.state().applied_index();
    nodes.run(1000);
    EXPECT_EQ(nodes.state().applied_index(), before) << "nothing moves without need";
}

}  // namespace
}  // namespace walrus::cluster
