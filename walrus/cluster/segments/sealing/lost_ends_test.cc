// What is left of topics whose class does not promise to survive a power cut, after one.
#include "walrus/cluster/segments/sealing/lost_ends.h"

#include <gtest/gtest.h>

#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/cluster/segments/testing/test_nodes.h"

namespace walrus::cluster {
namespace {

using Records = std::vector<std::string>;

constexpr int kMinuteTicks = 1200;

TopicConfig config(std::uint32_t copies, Durability durability = Durability::kProcess) {
    TopicConfig config;
    config.replication_factor = copies;
    config.ack_quorum = config.min_ack = copies / 2 + 1;
    config.durability = durability;
    return config;
}

// The node comes back with so many batches less of a copy.
void cut_power(TestNodes& nodes, NodeId id, const SegmentKey& key, std::size_t lost) {
    nodes.stop(id);
    for (auto& [each, copy] : nodes.disk(id).copies) copy.lossy = true;
    auto& batches = nodes.disk(id).copies.at(key).batches;
    batches.resize(batches.size() - lost);
}

TEST(LostEnds, ALoneCopyCountsAtOnceWithItsLossRecorded) {
    TestNodes nodes(1);
    const TopicId topic = nodes.create_topic(1, config(1));
    for (const char* record : {"a", "b", "c"}) nodes.append(topic, record);
    cut_power(nodes, 1, {topic, 1}, 1);
    nodes.start(1);
    nodes.node(1).set_controller(true);
    nodes.run(20);
    const Segment& first = nodes.state().topic(topic)->first();
    EXPECT_EQ(first.length, 2U);
    EXPECT_EQ(first.lost_records, first.max_records - 2);
    ASSERT_EQ(nodes.last(topic).state, SegmentState::kOpen);
    const auto request = nodes.append(topic, "d");
    ASSERT_TRUE(nodes.done(request));
    EXPECT_EQ(nodes.done(request)->offset, Offset{first.max_records}) << "no offset twice";
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b", "d"}));
}

TEST(LostEnds, ATopicThatPromisesTheDiskWaitsForAnOperator) {
    TestNodes nodes(1);
    const TopicId topic = nodes.create_topic(1, config(1, Durability::kDisk));
    nodes.append(topic, "a");
    cut_power(nodes, 1, {topic, 1}, 0);
    nodes.start(1);
    nodes.node(1).set_controller(true);
    nodes.run(2 * kMinuteTicks);
    EXPECT_EQ(nodes.last(topic).state, SegmentState::kSealing);
}

// Brokers 1 and 2 return with one and three of four records, and broker 3 stays down with all.
TopicId lose_power_while_broker_3_is_down(TestNodes& nodes, const TopicConfig& topic_config) {
    const TopicId topic = nodes.create_topic(2, topic_config);
    for (const char* record : {"a", "b", "c", "d"}) nodes.append(topic, record);
    nodes.run(5);
    cut_power(nodes, 1, {topic, 1}, 3);
    cut_power(nodes, 2, {topic, 1}, 1);
    nodes.stop(3);
    nodes.start(2);
    nodes.start(1);
    nodes.node(1).set_controller(true);
    return topic;
}

TEST(LostEnds, AReplicaThatMayHaveMoreRecordsIsAwaitedWithoutALimit) {
    TestNodes nodes(3);
    const TopicId topic = lose_power_while_broker_3_is_down(nodes, config(3));
    nodes.run(3 * kMinuteTicks + 50);
    EXPECT_EQ(nodes.last(topic).state, SegmentState::kSealing);
    const StuckSeal stuck = nodes.node(1).controller().stuck().at({topic, 1});
    EXPECT_EQ(stuck.awaited, std::vector<NodeId>{3});
    EXPECT_TRUE(stuck.follows_power_failure);
    nodes.start(3);
    nodes.run(300);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b", "c", "d"}));
}

TEST(LostEnds, UncleanLeaderElectionEndsTheWaitAfterAMinute) {
    TestNodes nodes(3);
    TopicConfig unclean = config(3);
    unclean.settings["unclean.leader.election.enable"] = "true";
    const TopicId topic = lose_power_while_broker_3_is_down(nodes, unclean);
    nodes.run(kMinuteTicks - 100);
    EXPECT_EQ(nodes.last(topic).state, SegmentState::kSealing);
    nodes.run(300);
    EXPECT_EQ(nodes.state().topic(topic)->first().length, 3U);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b", "c"}));
    nodes.start(3);
    nodes.run(300);
    EXPECT_EQ(nodes.state().topic(topic)->first().length, 3U);
    EXPECT_EQ(nodes.state().topic(topic)->first().replicas.size(), 3U);
}

TEST(LostEnds, CopiesThatKeptAllSpeakForThoseThatMayNotHave) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(2, config(3));
    for (const char* record : {"a", "b", "c", "d"}) nodes.append(topic, record);
    nodes.run(5);
    cut_power(nodes, 2, {topic, 1}, 3);
    nodes.start(2);
    nodes.run(50);
    EXPECT_EQ(nodes.state().topic(topic)->first().lost_records, 0U);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b", "c", "d"}));
}

// Two segments, the first of which is sealed.
TopicId two_segments(TestNodes& nodes, std::uint32_t copies) {
    TopicConfig two = config(copies);
    two.limits.max_records = 3;
    const TopicId topic = nodes.create_topic(1, two);
    for (const char* record : {"a", "b", "c"}) nodes.append(topic, record);
    nodes.run(5);
    nodes.append(topic, "d");
    nodes.run(5);
    EXPECT_EQ(nodes.last(topic).number, 2U);
    return topic;
}

TEST(LostEnds, TheEndOfASealedSegmentIsGivenUpWhenNoCopyHasIt) {
    TestNodes nodes(1);
    const TopicId topic = two_segments(nodes, 1);
    cut_power(nodes, 1, {topic, 1}, 2);
    nodes.start(1);
    nodes.node(1).set_controller(true);
    nodes.run(200);
    const Topic& after = *nodes.state().topic(topic);
    EXPECT_EQ(after.first().length, 1U);
    EXPECT_EQ(after.first().lost_records, 2U);
    EXPECT_EQ(after.segment(2)->base, Offset{3});
    EXPECT_EQ(fault_of(nodes.state().data()), std::nullopt);
    EXPECT_TRUE(nodes.node(1).holds_complete({topic, 1}));
    const auto request = nodes.append(topic, "e");
    ASSERT_TRUE(nodes.done(request));
    EXPECT_EQ(nodes.done(request)->outcome, AppendOutcome::kCommitted);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "d", "e"}));
}

TEST(LostEnds, TheEndOfASealedSegmentComesFromACopyThatHasIt) {
    TestNodes nodes(3);
    const TopicId topic = two_segments(nodes, 3);
    cut_power(nodes, 2, {topic, 1}, 2);
    nodes.start(2);
    nodes.run(300);
    EXPECT_EQ(nodes.state().topic(topic)->first().length, 3U);
    EXPECT_TRUE(nodes.node(2).holds_complete({topic, 1}));
}

TEST(LostEnds, TheEndOfASealedSegmentWaitsForAReplicaThatIsDown) {
    TestNodes nodes(3);
    const TopicId topic = two_segments(nodes, 3);
    nodes.stop(3);
    cut_power(nodes, 1, {topic, 1}, 2);
    cut_power(nodes, 2, {topic, 1}, 1);
    nodes.start(2);
    nodes.start(1);
    nodes.node(1).set_controller(true);
    nodes.run(2 * kMinuteTicks);
    const StuckSeal stuck = nodes.node(1).controller().stuck().at({topic, 1});
    EXPECT_EQ(stuck.awaited, std::vector<NodeId>{3});
    EXPECT_EQ(stuck.kept.content.length, 2U);
    nodes.start(3);
    nodes.run(300);
    EXPECT_EQ(nodes.read_all(topic), (Records{"a", "b", "c", "d"}));
}

TEST(LostEnds, NothingIsGivenUpThatALiveCopyHas) {
    TestNodes nodes(3);
    const TopicId topic = two_segments(nodes, 3);
    nodes.lose = [](const Message& message) {
        return message.to != 1 && std::holds_alternative<ReadReply>(message.body);
    };
    for (const NodeId id : {2, 3}) {
        cut_power(nodes, id, {topic, 1}, 2);
        nodes.start(id);
    }
    nodes.run(2 * kMinuteTicks);
    EXPECT_FALSE(nodes.node(2).holds_complete({topic, 1})) << "it cannot get the end";
    EXPECT_EQ(nodes.state().topic(topic)->first().length, 3U);
    EXPECT_EQ(nodes.state().topic(topic)->first().replicas.size(), 3U);
}

}  // namespace
}  // namespace walrus::cluster
