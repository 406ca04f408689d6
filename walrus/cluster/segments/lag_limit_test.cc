#include "walrus/cluster/segments/lag_limit.h"

#include <gtest/gtest.h>

#include <string>

#include "walrus/cluster/segments/segment_leader.h"

namespace walrus::cluster {
namespace {

class LagLimitTest : public ::testing::Test {
protected:
    static constexpr std::uint64_t kBatchBytes = 10'000;

    SegmentLeader make_leader(TopicId topic) const {
        Segment segment;
        segment.replicas = {{.node = 1}, {.node = 2}, {.node = 3}};
        segment.ack_quorum = 2;
        segment.max_records = 1000;
        return {{.lag_limit = limit_}, topic, segment, {}};
    }
    void store(SegmentLeader& leader, NodeId node, std::uint64_t length) {
        leader.on(node, AppendReply{.length = length, .durable_length = length}, out_);
    }
    // Appends `count` batches, which only the first two replicas store.
    void append_without_third(SegmentLeader& leader, std::uint64_t count) {
        for (std::uint64_t length = 1; length <= count; ++length) {
            leader.append(length, {.records = 1, .data = Payload(std::string(kBatchBytes, 'x'))},
                          out_);
            leader.send_appended(out_);
            store(leader, 1, length);
            store(leader, 2, length);
        }
        ASSERT_EQ(leader.high_watermark(), count);
    }

    const std::shared_ptr<LagLimit> limit_ =
        std::make_shared<LagLimit>(LagLimit{.max_bytes = 10 * kBatchBytes});
    Output out_;
};

TEST_F(LagLimitTest, OnlyTheLeaderThatKeepsTheMostDropsBatches) {
    {
        SegmentLeader small = make_leader(1);
        SegmentLeader large = make_leader(2);
        append_without_third(small, 3);
        const std::uint64_t of_small = limit_->bytes;
        EXPECT_GE(of_small, 3 * kBatchBytes);
        append_without_third(large, 50);
        EXPECT_LE(limit_->bytes, limit_->max_bytes);
        store(large, 3, 50);
        EXPECT_EQ(limit_->bytes, of_small) << "a follower that has caught up needs no batches";
    }
    EXPECT_EQ(limit_->bytes, 0U);
    EXPECT_EQ(limit_->holders, 0U);
}

}  // namespace
}  // namespace walrus::cluster
