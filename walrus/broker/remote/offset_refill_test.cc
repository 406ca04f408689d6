// Coordinator logs that lose a whole segment, in a cluster with checkpoints.
#include "walrus/base/log.h"
#include "walrus/broker/testing/test_remote.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/group_logs.h"

namespace walrus::broker {
namespace {

class OffsetRefillTest : public ::testing::Test {
protected:
    OffsetRefillTest() {
        running_.make("t", {{"walrus.segment.records", "4"}});
        running_.fill("t", 10);
    }
    ~OffsetRefillTest() override { set_log_sink({}); }

    const cluster::Topic& log() { return running_.topic(cluster::coordinator_log_name(number_)); }
    // Gives up all records of the log's open segment, as after the loss of its replicas.
    void lose_open_segment() {
        const cluster::Segment last = log().last();
        const cluster::SegmentKey key{log().id, last.number};
        member::ClusterMember& controller = world_.member(world_.controller());
        controller.propose(cluster::BeginSeal{key, last.epoch}, [&](const auto& result) {
            controller.propose(
                cluster::UncleanSeal{.key = key, .expect_epoch = result->epoch, .reason = "test"},
                [](const auto&) {});
        });
        ASSERT_TRUE(world_.run_until([&] { return is_listed_as_lost(); }));
        world_.run_for(50);
    }
    bool is_listed_as_lost() {
        return running_.data().notes.contains(cluster::lost_offsets_note(number_));
    }
    std::optional<std::uint64_t> committed() {
        return world_.offsets("g")
            .committed("g", "t", 0)
            .transform([](const CommittedOffset& each) { return each.offset.value; });
    }

    std::string server_log_;
    TestBucket bucket_;
    RemoteCluster running_{bucket_.options(3'600'000)};
    World& world_ = running_.world_;
    const std::uint32_t number_ = cluster::coordinator_log_number("g");
};

TEST_F(OffsetRefillTest, AGroupWaitsForTheBucketAndContinuesAtTheLastCheckpoint) {
    ASSERT_TRUE(world_.commit("g", "t", 3));
    ASSERT_NE(running_.checkpoint(), 0U);
    ASSERT_TRUE(world_.commit("g", "t", 5));
    bucket_.set_down(true);
    lose_open_segment();
    world_.run_for(5'000);
    for (const cluster::NodeId id : world_.running())
        EXPECT_FALSE(world_[id].offsets().coordinates("g"));

    bucket_.set_down(false);
    EXPECT_EQ(committed(), 3U);
    EXPECT_FALSE(is_listed_as_lost());
    ASSERT_TRUE(world_.commit("g", "t", 1));
    world_.kill(world_.coordinator("g"));
    EXPECT_EQ(committed(), 1U);
}

TEST_F(OffsetRefillTest, APartialCheckpointDoesNotHideTheOffsetsOfAnEarlierOne) {
    ASSERT_TRUE(world_.commit("g", "t", 3));
    const CheckpointId complete = running_.checkpoint();
    bucket_.reject(manifest_key(complete));
    lose_open_segment();
    for (int i = 0; i < 3; ++i) ASSERT_NE(running_.checkpoint(), 0U);
    ASSERT_GT(running_.status().incomplete_partitions, 0U);

    bucket_.set_down(false);
    EXPECT_EQ(committed(), 3U);
}

TEST_F(OffsetRefillTest, AMissingCheckpointIsReportedAndAnEarlierOneIsUsed) {
    ASSERT_TRUE(world_.commit("g", "t", 3));
    ASSERT_NE(running_.checkpoint(), 0U);
    ASSERT_TRUE(world_.commit("g", "t", 5));
    const CheckpointId last = running_.checkpoint();
    ASSERT_EQ(bucket_.objects.erase(manifest_key(last)), 1U);
    set_log_sink([&](LogLevel, std::string_view message) { server_log_ += message; });
    lose_open_segment();
    EXPECT_EQ(committed(), 3U);
    EXPECT_TRUE(server_log_.contains(remote_name(last) + ": it is missing"));
}

TEST_F(OffsetRefillTest, ALaterOffsetInASurvivingSegmentIsKept) {
    ASSERT_TRUE(world_.commit("g", "t", 7));
    ASSERT_NE(running_.checkpoint(), 0U);
    ASSERT_TRUE(world_.commit("g", "t", 2));
    const cluster::NodeId former = world_.coordinator("g");
    world_.kill(former);
    ASSERT_TRUE(world_.commit("g", "t", 2));
    world_.start(former);
    ASSERT_GT(log().segments.size(), 1U);
    lose_open_segment();
    EXPECT_EQ(committed(), 2U);
}

TEST_F(OffsetRefillTest, AnOffsetThatRetentionHasPassedBecomesTheLogStart) {
    ASSERT_TRUE(world_.commit("g", "t", 3));
    ASSERT_NE(running_.checkpoint(), 0U);
    ASSERT_TRUE(running_.purge("t", 6));
    lose_open_segment();
    EXPECT_EQ(committed(), 6U);
}

}  // namespace
}  // namespace walrus::broker
