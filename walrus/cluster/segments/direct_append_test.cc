// The short way of an only copy, held against the long one, which the search and the simulator
// know.
#include <gtest/gtest.h>

#include "walrus/base/random.h"
#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/cluster/segments/testing/test_nodes.h"
#include "walrus/testing/seed.h"

namespace walrus::cluster {
namespace {

TopicConfig alone(Durability durability = Durability::kProcess) {
    return {.replication_factor = 1,
            .ack_quorum = 1,
            .min_ack = 1,
            .durability = durability,
            .limits = {.max_records = 40}};
}

Batch one(ProducerStamp producer = {}) {
    return {.records = 1, .producer = producer, .data = Payload("a")};
}

// Of the open segment's leader and copy.
std::string state_of(TestNodes& nodes, TopicId topic) {
    std::string state = std::to_string(nodes.last(topic).number);
    if (const SegmentLeader* leader = nodes.node(1).leader(topic)) leader->append_state(state);
    if (const Replica* copy = nodes.node(1).replica({topic, nodes.last(topic).number}))
        copy->append_state(state);
    return state;
}

std::optional<Offset> append_directly(TestNodes& nodes, TopicId topic, const Batch& batch) {
    const auto direct = nodes.node(1).plan_direct(topic, batch);
    if (!direct) return {};
    nodes.disk(1).copies.at(direct->key).batches.push_back(batch);
    nodes.node(1).appended(*direct, batch);
    return direct->offset;
}

TEST(DirectAppend, LeavesTheMachinesAsTheLongWayDoes) {
    SeededRandom random(testing::test_seed());
    TestNodes shortly(1);
    TestNodes slowly(1);
    const TopicId topic = shortly.create_topic(1, alone());
    ASSERT_EQ(slowly.create_topic(1, alone()), topic);
    std::uint32_t sequence = 0;
    int direct = 0;
    for (int round = 0; round < 2000; ++round) {
        Batch batch{.records = static_cast<std::uint32_t>(random.below(4)),
                    .data = Payload(std::to_string(round))};
        // Mostly the next of its producer; else one that came before, or too early.
        const auto off = random.chance(1, 8) ? static_cast<std::uint32_t>(random.below(9)) : 4U;
        if (random.chance(2, 3)) batch.producer = {7, 0, std::max(sequence + off, 4U) - 4};

        const auto expected = slowly.done(slowly.append(topic, batch));
        ASSERT_TRUE(expected);
        const bool is_taken = expected->outcome == AppendOutcome::kCommitted;
        if (is_taken && batch.producer.id != 0)
            sequence = batch.producer.first_sequence + batch.records;
        if (const auto offset = append_directly(shortly, topic, batch)) {
            ++direct;
            ASSERT_TRUE(is_taken) << "round " << round;
            ASSERT_EQ(offset, expected->offset) << "round " << round;
        } else {
            const auto done = shortly.done(shortly.append(topic, batch));
            ASSERT_EQ(done->outcome, expected->outcome) << "round " << round;
        }
        const bool restarts = random.chance(1, 100);
        for (TestNodes* nodes : {&shortly, &slowly}) {
            nodes->run(1);  // The long way's copy hears what is committed.
            if (!restarts) continue;
            nodes->start(1);
            nodes->node(1).set_controller(true);
            nodes->run(30);
        }
        ASSERT_EQ(state_of(shortly, topic), state_of(slowly, topic)) << "round " << round;
    }
    EXPECT_GT(direct, 500);
    EXPECT_GT(shortly.last(topic).number, 20U);
    EXPECT_EQ(shortly.read_all(topic), slowly.read_all(topic));
}

TEST(DirectAppend, IsNotForClassDisk) {
    TestNodes nodes(1);
    const TopicId topic = nodes.create_topic(1, alone(Durability::kDisk));
    nodes.append(topic, one());
    EXPECT_FALSE(nodes.node(1).plan_direct(topic, one()));
}

TEST(DirectAppend, IsNotForSeveralCopies) {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1, {.durability = Durability::kProcess});
    nodes.append(topic, one());
    nodes.run(1);
    EXPECT_FALSE(nodes.node(1).plan_direct(topic, one()));
}

class DirectAppendTest : public ::testing::Test {
protected:
    void SetUp() override {
        nodes_.append(topic_, one());
        ASSERT_TRUE(is_planned());
    }
    bool is_planned() { return nodes_.node(1).plan_direct(topic_, one()).has_value(); }

    TestNodes nodes_{1};
    const TopicId topic_ = nodes_.create_topic(1, alone());
};

TEST_F(DirectAppendTest, OvertakesNothingThatIsUnderWay) {
    nodes_.node(1).append(99, topic_, one());
    EXPECT_FALSE(is_planned());
    nodes_.settle();
    EXPECT_TRUE(is_planned());
}

TEST_F(DirectAppendTest, EndsWithAPromiseToALaterEpoch) {
    const Segment& segment = nodes_.last(topic_);
    nodes_.node(1).step({2, 1, FenceRequest{{topic_, 1}, Epoch{segment.epoch.value + 1}}});
    nodes_.settle();
    EXPECT_FALSE(is_planned());
}

TEST_F(DirectAppendTest, EndsWhenARolloverBegins) {
    nodes_.node(1).transfer(topic_, 1);
    EXPECT_FALSE(is_planned());
}

TEST_F(DirectAppendTest, EndsWithAFailedWrite) {
    nodes_.node(1).write_failed({topic_, 1});
    EXPECT_FALSE(is_planned());
}

}  // namespace
}  // namespace walrus::cluster
