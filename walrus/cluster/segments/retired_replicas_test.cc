#include "walrus/cluster/segments/retired_replicas.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "walrus/cluster/segments/testing/test_nodes.h"

namespace walrus::cluster {
namespace {

// Each of its segments takes one record.
class OldSegments : public ::testing::Test {
protected:
    OldSegments() {
        TopicConfig config{.replication_factor = 1, .ack_quorum = 1, .min_ack = 1};
        config.durability = Durability::kProcess;
        config.limits.max_records = 1;
        topic_ = nodes_.create_topic(1, config);
        for (std::uint32_t sequence = 0; sequence < 3; ++sequence) append(sequence);
    }

    AppendOutcome append(std::uint32_t sequence) {
        const std::uint64_t request =
            nodes_.append(topic_, Batch{.records = 1,
                                        .producer = {.id = 7, .first_sequence = sequence},
                                        .data = Payload(std::to_string(sequence))});
        nodes_.run(2);
        return nodes_.done(request).value_or(AppendDone{.outcome = AppendOutcome::kBusy}).outcome;
    }
    bool is_retired(SegmentNumber number) {
        const SegmentKey key{topic_, number};
        return nodes_.node(1).replica(key) == nullptr && nodes_.node(1).holds_complete(key);
    }

    TestNodes nodes_{1};
    TopicId topic_ = 0;
};

TEST_F(OldSegments, AreRetiredExceptTheOneWithTheNewestProducers) {
    EXPECT_TRUE(is_retired(1));
    EXPECT_TRUE(is_retired(2));
    EXPECT_FALSE(is_retired(3));
    EXPECT_EQ(nodes_.read_all(topic_), (std::vector<std::string>{"0", "1", "2"}));
    EXPECT_EQ(append(1), AppendOutcome::kDuplicate);
}

TEST_F(OldSegments, AreCopiedToANewBrokerAndRetiredAgain) {
    nodes_.start(2);
    TopicConfig config = nodes_.state().topic(topic_)->config;
    config.replication_factor = 2;
    nodes_.apply(UpdateTopic{topic_, nodes_.state().topic(topic_)->version, config});
    nodes_.run(200);
    EXPECT_TRUE(nodes_.node(2).holds_complete({topic_, 1}));
    EXPECT_TRUE(is_retired(1));
}

TEST_F(OldSegments, AreRemovedByRetentionAndWithTheirPartition) {
    nodes_.apply(DropSegments{topic_, 2});
    nodes_.settle();
    EXPECT_FALSE(nodes_.disk(1).copies.contains({topic_, 1}));
    EXPECT_TRUE(is_retired(2));
    nodes_.apply(DeleteTopic{topic_, nodes_.state().topic(topic_)->version});
    nodes_.settle();
    EXPECT_TRUE(nodes_.disk(1).copies.empty());
}

TEST_F(OldSegments, RebuildTheirProducersWhenAllLaterRecordsAreLost) {
    const SegmentKey lost{topic_, 3};
    nodes_.apply(SetNodeState{1, NodeState::kDown, nodes_.state().node(1)->version});
    ASSERT_TRUE(nodes_
                    .apply(UncleanSeal{.key = lost,
                                       .expect_epoch = nodes_.state().segment(lost)->epoch,
                                       .reason = "a power cut"})
                    .applied());
    nodes_.apply(SetNodeState{1, NodeState::kLive, nodes_.state().node(1)->version});
    nodes_.node(1).transfer(topic_, 1);
    nodes_.run(20);
    EXPECT_EQ(append(0), AppendOutcome::kDuplicate);
    EXPECT_EQ(append(1), AppendOutcome::kDuplicate);
    EXPECT_EQ(append(2), AppendOutcome::kCommitted);
}

}  // namespace
}  // namespace walrus::cluster
