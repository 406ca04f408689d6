#include "walrus/cluster/segments/producer_limit.h"

#include <gtest/gtest.h>

#include "walrus/cluster/segments/testing/test_nodes.h"

namespace walrus::cluster {
namespace {

class FullProducerTable : public ::testing::Test {
protected:
    static constexpr ProducerId kLimit = 20;
    static constexpr std::uint64_t kBatchBytes =
        kLimit * ProducerTable::kEncodedProducerBytes * 3 / 2;

    FullProducerTable() {
        topic_ = nodes_.create_topic(2);
        nodes_.run(2);
        for (ProducerId id = 1; id <= kLimit; ++id) EXPECT_EQ(write(id), AppendOutcome::kCommitted);
    }
    AppendOutcome write(ProducerId id, std::uint32_t sequence = 0) {
        const Batch batch{.records = 1, .producer = {id, 0, sequence}, .data = Payload("x")};
        return nodes_.done(nodes_.append(topic_, batch)).value().outcome;
    }
    void pass_minutes(int minutes) {
        for (int i = 0; i < minutes; ++i) {
            nodes_.wall_ms += 60'000;
            nodes_.run(5);
        }
    }

    TestNodes nodes_{3, {.leader = {.max_batch_bytes = kBatchBytes}}};
    TopicId topic_ = 0;
};

TEST_F(FullProducerTable, DelaysOnlyNewProducers) {
    pass_minutes(14);
    EXPECT_EQ(write(kLimit + 1), AppendOutcome::kTooManyProducers);
    EXPECT_EQ(write(1), AppendOutcome::kDuplicate);
    EXPECT_EQ(write(1, 1), AppendOutcome::kCommitted);
    EXPECT_EQ(write(0), AppendOutcome::kCommitted);
}

TEST_F(FullProducerTable, SurvivesARolloverAFailoverAndARestart) {
    nodes_.node(2).transfer(topic_, 3);
    nodes_.run(10);
    ASSERT_EQ(nodes_.last(topic_).leader.node, 3U);
    EXPECT_EQ(write(0), AppendOutcome::kCommitted);
    nodes_.stop(3);
    nodes_.run(40);
    ASSERT_NE(nodes_.last(topic_).leader.node, 3U);
    nodes_.start(3);
    nodes_.start(2);
    nodes_.run(40);
    for (ProducerId id = 1; id <= kLimit; ++id) EXPECT_EQ(write(id), AppendOutcome::kDuplicate);
    EXPECT_EQ(write(kLimit + 1), AppendOutcome::kTooManyProducers);
}

TEST_F(FullProducerTable, ShedsIdleProducersOnAllReplicasAndKeepsItsLeader) {
    pass_minutes(10);
    EXPECT_EQ(write(1, 1), AppendOutcome::kCommitted);
    pass_minutes(10);
    EXPECT_EQ(write(kLimit + 1), AppendOutcome::kCommitted);
    EXPECT_EQ(write(1, 1), AppendOutcome::kDuplicate);
    nodes_.run(2);
    EXPECT_EQ(nodes_.last(topic_).leader.node, 2U);
    for (const NodeId id : {1U, 2U, 3U}) {
        const Replica* const replica =
            nodes_.node(id).replica({topic_, nodes_.last(topic_).number});
        EXPECT_EQ(replica->producers().producers().size(), 2U);
    }
}

TEST(ProducerLimit, PartitionsShareTheBudgetBeyondTheirGuarantee) {
    const auto budget = std::make_shared<ProducerBudget>(100 * ProducerBudget::kSlotBytes);
    ProducerLimit small(UINT64_MAX, budget);
    small.set_count(ProducerBudget::kGuaranteedProducers - 1);
    {
        ProducerLimit large(UINT64_MAX, budget);
        large.set_count(ProducerBudget::kGuaranteedProducers + 80);
        EXPECT_TRUE(large.is_near() && !large.is_reached());
        large.set_count(ProducerBudget::kGuaranteedProducers + 100);
        EXPECT_TRUE(large.is_reached());
        EXPECT_FALSE(small.is_reached() || small.is_near());
        small.set_count(ProducerBudget::kGuaranteedProducers);
        EXPECT_TRUE(small.is_reached());
    }
    EXPECT_EQ(budget->used_slots, 0U);
    EXPECT_FALSE(small.is_reached());
}

}  // namespace
}  // namespace walrus::cluster
