// The replica list, the ISR, min.insync.replicas and LogAppendTime while brokers come and go.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/broker/testing/test_world.h"

namespace walrus::broker {
namespace {

using ::testing::UnorderedElementsAre;

class ReplicaStatusTest : public ::testing::Test {
protected:
    void create(std::vector<ConfigEntry> configs = {}) {
        world_.make(3);
        ASSERT_TRUE(world_.create(1, {.name = "t", .configs = std::move(configs)}));
        ASSERT_EQ(write().outcome, AppendOutcome::kAppended);
    }
    AppendResult write() { return world_.produce(world_.leader("t"), "t", {"value"}); }
    PartitionInfo info() { return world_[world_.leader("t")].find("t", 0)->info(); }
    const cluster::Topic& partition() {
        return *world_.member(world_.leader("t")).state().find_topic("t");
    }

    World world_{1};
};

TEST_F(ReplicaStatusTest, ARestartedBrokerJoinsTheIsrOnlyWithTheSegmentsThatItMissed) {
    create();
    const cluster::NodeId dead = world_.follower("t");
    world_.kill(dead);
    ASSERT_EQ(write().outcome, AppendOutcome::kAppended);
    world_.run_for(310'000);
    ASSERT_EQ(write().outcome, AppendOutcome::kAppended);
    ASSERT_FALSE(partition().last().has_replica(dead));
    EXPECT_THAT(info().replicas, UnorderedElementsAre(1, 2, 3));
    EXPECT_THAT(info().offline, UnorderedElementsAre(dead));
    world_.start(dead);
    ASSERT_TRUE(world_.run_until([&] { return info().in_sync.size() == 3; }));
    for (const auto& [number, segment] : partition().segments)
        EXPECT_TRUE(segment.length == 0 || segment.has_replica(dead)) << number;
}

TEST_F(ReplicaStatusTest, ABrokerThatKeptItsPlaceJoinsTheIsrOnlyWithTheRecordsThatItMissed) {
    create();
    const cluster::NodeId dead = world_.follower("t");
    world_.kill(dead);
    world_.run_for(2'000);
    for (int i = 0; i < 3; ++i) ASSERT_EQ(write().outcome, AppendOutcome::kAppended);
    world_.run_for(2'000);
    ASSERT_TRUE(partition().last().has_replica(dead));
    EXPECT_THAT(info().offline, UnorderedElementsAre(dead));
    world_.start(dead);
    ASSERT_TRUE(world_.run_until([&] { return info().in_sync.size() == 3; }));
    EXPECT_EQ(world_.host(dead, partition().id).readable_end(partition().id), Offset{4});
}

TEST_F(ReplicaStatusTest, ALeaderThatIsCutOffRejectsWritesAndStoresNothing) {
    create();
    const cluster::NodeId leader = world_.leader("t");
    world_.network().isolate(leader);
    world_.run_for(3'000);
    const AppendResult result = world_.produce(leader, "t", {"rejected"});
    ASSERT_FALSE(result.status);
    EXPECT_EQ(result.status.error().code, Errc::kResourceExhausted);
    EXPECT_EQ(world_.host(leader, 1).readable_end(1), Offset{1});
}

TEST_F(ReplicaStatusTest, ARaisedMinimumStartsASegmentWithALargerQuorum) {
    create();
    ASSERT_TRUE(world_.configure(world_.leader("t"), "t", {{"min.insync.replicas", "3"}}));
    const AppendResult result = write();
    ASSERT_EQ(result.outcome, AppendOutcome::kAppended);
    EXPECT_EQ(partition().last().base, result.base_offset);
    EXPECT_EQ(partition().last().ack_quorum, 3U);
}

TEST_F(ReplicaStatusTest, AForwardedAppendReportsTheTimeThatTheLeaderStored) {
    create({{"message.timestamp.type", "LogAppendTime"}});
    const cluster::NodeId former = world_.leader("t");
    const cluster::NodeId next = world_.follower("t");
    ASSERT_TRUE(world_.transfer(former, "t", next));
    std::optional<AppendResult> result;
    world_.produce_later(former, "t", {"forwarded"}, {},
                         [&](const AppendResult& outcome) { result = outcome; });
    world_.loop().shift_wall_ms(5);
    ASSERT_TRUE(world_.run_until([&] { return result.has_value(); }));
    const AppendResult response = result.value_or(AppendResult());
    ASSERT_EQ(response.outcome, AppendOutcome::kAppended);
    world_.run_for(100);
    BatchCursor cursor(world_.fetch(next, "t", response.base_offset));
    const auto stored = cursor.next().value();
    EXPECT_EQ(stored ? stored->max_timestamp() : 0, response.append_time_ms);
}

}  // namespace
}  // namespace walrus::broker
