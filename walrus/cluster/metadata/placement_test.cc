#include "walrus/cluster/metadata/placement.h"

#include <gtest/gtest.h>

#include <set>

#include "walrus/cluster/metadata/test_cluster_state.h"

namespace walrus::cluster {
namespace {

const TopicConfig kDefault;

TEST(Placement, LeadersGoRoundTheLiveNodesAndReplicasAreDistinct) {
    TestState t(5);
    const TopicId topic = t.create();
    std::vector<NodeId> leaders;
    for (int i = 0; i < 6; ++i) {
        const Segment& last = t.state.topic(topic)->last();
        const auto next = place_segment(t.state.data(), {.config = kDefault, .previous = &last});
        ASSERT_TRUE(next);
        leaders.push_back(next->leader.node);
        EXPECT_EQ(next->replicas.size(), 3u);
        EXPECT_EQ(next->replicas.front().node, next->leader.node);
        const SealAndOpen seal{{topic, last.number}, last.epoch, {}, last.replicas, *next};
        ASSERT_TRUE(t.run(seal).applied()) << "what is placed must be accepted";
    }
    EXPECT_EQ(leaders, (std::vector<NodeId>{2, 3, 4, 5, 1, 2}));
}

TEST(Placement, SkipsNodesThatAreDownOrDraining) {
    TestState t(4);
    const TopicId topic = t.create();
    t.run(SetNodeState{2, NodeState::kDown, t.state.node(2)->version});
    t.run(SetNodeState{3, NodeState::kDraining, t.state.node(3)->version});
    const auto next = place_segment(
        t.state.data(), {.config = kDefault, .previous = &t.state.topic(topic)->last()});
    ASSERT_TRUE(next);
    EXPECT_EQ(next->leader.node, 4u);
    EXPECT_EQ(next->replicas, (std::vector{copy_on(4), copy_on(1)}));
    t.run(SetNodeState{4, NodeState::kDown, t.state.node(4)->version});
    EXPECT_FALSE(place_segment(t.state.data(), {.config = kDefault})) << "min_ack is 2";
}

TEST(Placement, NewTopicsSpreadTheirFirstLeadersAndTheirCopies) {
    TestState t(6);
    std::set<NodeId> leaders;
    for (std::uint64_t i = 0; i < 12; ++i) {
        const auto next = place_segment(t.state.data(), {.config = kDefault, .spread = i});
        leaders.insert(next->leader.node);
        ASSERT_TRUE(t.run(CreateTopic{std::to_string(i), {}, *next}).applied());
    }
    EXPECT_EQ(leaders.size(), 6u);
    for (const auto& [node, load] : node_loads(t.state.data())) {
        EXPECT_EQ(load.leads, 2u) << node;
        EXPECT_EQ(load.copies, 6u) << node;
    }
}

TEST(Placement, ANewCopyGoesWhereThereIsNoneAndDeadCopiesAreThoseThatDoNotCount) {
    TestState t(5);
    const TopicId topic = t.create();
    EXPECT_TRUE(dead_copies(t.state.data(), t.segment(topic, 1)).empty());
    t.run(SetNodeState{3, NodeState::kDown, t.state.node(3)->version});
    EXPECT_EQ(dead_copies(t.state.data(), t.segment(topic, 1)), (std::vector{copy_on(3)}));
    const auto place = [&] {
        return place_copy(t.state.data(), t.segment(topic, 1), node_loads(t.state.data()));
    };
    EXPECT_EQ(place(), copy_on(4));
    for (const NodeId id : {4, 5}) {
        t.run(SetNodeState{id, NodeState::kDown, t.state.node(id)->version});
    }
    EXPECT_EQ(place(), std::nullopt);
}

TEST(Placement, KnownLoadsAddWhatWasPlacedSinceAllWasCounted) {
    TestState t(4);
    KnownLoads loads;
    std::map<NodeId, int> copies;
    for (int i = 0; i < 8; ++i) {  // Nothing of it is applied.
        const auto next = loads.count(place_segment(
            t.state.data(),
            {.config = kDefault, .spread = 0, .loads = &loads.at(1, t.state.data())}));
        ASSERT_TRUE(next);
        for (const ReplicaId& copy : next->replicas) ++copies[copy.node];
    }
    EXPECT_EQ(copies[1], 8) << "it leads";
    for (const NodeId id : {2, 3, 4}) EXPECT_NEAR(copies[id], 16.0 / 3, 1) << id;
    EXPECT_TRUE(loads.at(500, t.state.data()).at(2).copies == 0) << "counted anew";
}

}  // namespace
}  // namespace walrus::cluster
