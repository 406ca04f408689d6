// Where a topic's leaders and records go, and what the brokers report about that.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "walrus/broker/partition/fetch_gaps.h"
#include "walrus/broker/testing/test_world.h"

namespace walrus::broker {
namespace {

class TopicPlacementTest : public ::testing::Test {
protected:
    static constexpr const char* kRotation = "walrus.leader.rotation";

    void create(std::uint32_t replication_factor, bool is_text_topic = false) {
        world_.make(3);
        ASSERT_TRUE(world_.create(1, {.name = "t",
                                      .replication_factor = replication_factor,
                                      .configs = {{"walrus.segment.records", "2"}},
                                      .is_text_topic = is_text_topic}));
    }
    // Writes single records, and returns the brokers that accepted them.
    std::set<cluster::NodeId> write(int records) {
        std::set<cluster::NodeId> leaders;
        for (int i = 0; i < records; ++i) {
            world_.run_for(200);
            leaders.insert(world_.leader("t"));
            EXPECT_TRUE(world_.produce(world_.leader("t"), "t", {"value"}).status);
        }
        world_.run_for(200);
        return leaders;
    }
    ConfigEntry rotation() {
        const std::vector<ConfigEntry> configs = world_[1].describe("t")->spec.configs;
        return *std::ranges::find(configs, kRotation, &ConfigEntry::name);
    }

    World world_{1};
};

TEST_F(TopicPlacementTest, LeadershipRotatesAsConfigured) {
    create(2);
    const std::vector<BrokerId> replicas = world_[1].find("t", 0)->info().replicas;
    EXPECT_EQ(write(8).size(), 1U);
    ASSERT_TRUE(world_.configure(1, "t", {{kRotation, "replicas"}}));
    EXPECT_EQ(write(8), std::set<cluster::NodeId>(replicas.begin(), replicas.end()));
    EXPECT_THAT(world_[1].find("t", 0)->info().replicas,
                ::testing::UnorderedElementsAreArray(replicas));
    ASSERT_TRUE(world_.configure(1, "t", {{kRotation, "cluster"}}));
    EXPECT_EQ(write(8).size(), 3U);
    ASSERT_TRUE(world_.configure(1, "t", {{kRotation, "", true}}));
    EXPECT_EQ(rotation().value, "off");
    EXPECT_TRUE(rotation().is_default);
}

TEST_F(TopicPlacementTest, ASingleReplicaStaysOnItsBroker) {
    create(1);
    ASSERT_TRUE(world_.configure(1, "t", {{kRotation, "replicas"}}));
    EXPECT_EQ(write(8).size(), 1U);
}

TEST_F(TopicPlacementTest, ATextTopicRotatesOverTheCluster) {
    create(1, true);
    EXPECT_EQ(rotation().value, "cluster");
    EXPECT_TRUE(rotation().is_default);
    EXPECT_EQ(write(8).size(), 3U);
}

TEST_F(TopicPlacementTest, EachBrokerReportsTheBytesThatItStores) {
    create(1, true);
    const cluster::NodeId first = *write(2).begin();
    const cluster::NodeId second = *write(1).begin();
    const auto stored = [&](cluster::NodeId id) {
        return world_[id].find("t", 0)->info().stored_bytes;
    };
    EXPECT_GT(stored(second), 0U);
    EXPECT_EQ(stored(first), 2 * stored(second));
    EXPECT_EQ(stored(6 - first - second), 0U);
}

TEST_F(TopicPlacementTest, ADeadBrokerIsFencedAndSoonLeavesMetadata) {
    world_.make(3);
    world_.kill(3);
    ASSERT_TRUE(world_.run_until([&] { return world_[1].cluster().brokers.at(2).is_fenced; }));
    EXPECT_TRUE(world_[1].cluster().brokers.at(2).is_in_metadata);
    world_.run_for(6'000);
    EXPECT_FALSE(world_[2].cluster().brokers.at(2).is_in_metadata);
    world_.start(3);
    ASSERT_TRUE(world_.wait_for_live(3));
    EXPECT_FALSE(world_[2].cluster().brokers.at(2).is_fenced);
    EXPECT_TRUE(world_[2].cluster().brokers.at(2).is_in_metadata);
}

TEST_F(TopicPlacementTest, EmptyOffsetsDoNotFillASegment) {
    world_.make(1);
    ASSERT_TRUE(world_.create(
        1, {"t", 1, 1, {{"walrus.segment.records", "2"}, {"walrus.accept.gaps", "true"}}}));
    const cluster::Topic& partition = *world_.member(1).state().find_topic("t");
    write(1);
    const auto expect_success = [](void*, const AppendResult& done) { EXPECT_TRUE(done.status); };
    for (int i = 0; i < 5; ++i)
        world_.partition(1, "t", 0)->append(as_bytes(empty_batch(Offset{0}, Offset{1'000})),
                                            Acks::kAll, {expect_success});
    write(2);
    EXPECT_EQ(partition.segments.size(), 2U);
    EXPECT_EQ(partition.first().length, 5'002U);
    ASSERT_TRUE(world_.configure(1, "t", {{"walrus.accept.gaps", "false"}}));
    world_.run_for(200);
    EXPECT_EQ(world_.member(1).state().find_topic("t")->last().max_records, 2U);
}

}  // namespace
}  // namespace walrus::broker
