#include "walrus/node/cluster/upgrade/adoption.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/store/copy_index.h"
#include "walrus/records/producer_table.h"

namespace walrus::node {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;

constexpr cluster::ReplicaId kSelf{3, 77};

class AdoptionTest : public ::testing::Test {
protected:
    LonePartition& add(const std::string& topic, const std::vector<std::uint64_t>& bounds) {
        if (node_.topics.empty() || node_.topics.back().name != topic)
            node_.topics.push_back({.id = node_.next_topic_id++, .name = topic});
        LonePartition partition{.topic = "1:0:" + topic,
                                .size_bytes = 10'000,
                                .producers = cluster::ProducerTable().encode()};
        for (const std::uint64_t bound : bounds) partition.bounds.emplace_back(bound);
        if (!bounds.empty()) {
            partition.start = partition.bounds.front();
            partition.end = partition.bounds.back();
        }
        node_.topics.back().partitions.push_back(std::move(partition));
        return node_.topics.back().partitions.back();
    }
    member::FirstContent content() const {
        return first_content(node_, *broker::ClusterConfigs::make({1 << 20, 4 << 20}, {}), kSelf);
    }
    // As the member will have it: a state that no commands lead to is refused.
    cluster::ClusterState state() const {
        const member::FirstContent made = content();
        EXPECT_EQ(cluster::fault_of(made.metadata), std::nullopt);
        return *cluster::ClusterState::restore(as_bytes(cluster::encode(made.metadata)));
    }

    LoneNode node_{.wall_ms = 5};
};

TEST_F(AdoptionTest, NothingIsAClusterToo) {
    EXPECT_THAT(state().data().topics, IsEmpty());
    EXPECT_GT(state().applied_index(), 0U);
}

TEST_F(AdoptionTest, PartitionsAreRowsOfSealedSegments) {
    add("orders", {10, 25, 40}).start = Offset{12};
    add("orders", {});
    const cluster::ClusterState state = this->state();
    const cluster::Topic* first = state.find_topic("orders");
    ASSERT_NE(first, nullptr);
    ASSERT_EQ(first->segments.size(), 2U);
    EXPECT_EQ(first->log_start_offset(), Offset{12});
    EXPECT_EQ(first->last().end(), Offset{40});
    EXPECT_THAT(first->last().replicas, ElementsAre(kSelf));
    const cluster::Topic* second = state.find_topic("orders/1");
    ASSERT_NE(second, nullptr);
    EXPECT_EQ(first->id, 1U) << "as clients know it";
    EXPECT_EQ(second->id, 2U);
    EXPECT_EQ(second->last().length, 0U);
    EXPECT_EQ(second->last().state, cluster::SegmentState::kSealed);

    const auto copies = content().records.copies;
    ASSERT_EQ(copies.size(), 2U);
    EXPECT_EQ(copies[0].second.first, Offset{10});
    EXPECT_EQ(copies[0].second.kept, Offset{12});
    EXPECT_EQ(copies[1].second.end.length, 15U);
    EXPECT_EQ(copies[1].second.log, "user_data/disk");
}

TEST_F(AdoptionTest, TimesAreFoundAgain) {
    LonePartition& partition = add("orders", {0, 40});
    partition.times.add(Offset{5}, Offset{20}, 3'000'000, 1000);
    partition.times.add(Offset{20}, Offset{30}, 3'000'000, 2000);
    const auto index =
        replica_store::CopyIndex::decode(as_bytes(content().records.copies.front().second.index));
    ASSERT_TRUE(index);
    std::vector<std::pair<std::uint64_t, std::int64_t>> places;
    for (const replica_store::Place& each : index->places())
        places.emplace_back(each.length, each.latest_ms);
    using Place = std::pair<std::uint64_t, std::int64_t>;
    EXPECT_THAT(places, ElementsAre(Place(0, replica_store::kAnyTime), Place(5, 1000),
                                    Place(20, 2000), Place(30, replica_store::kAnyTime)));
}

TEST_F(AdoptionTest, SettingsClassAndOffsetsStay) {
    add("orders", {0, 40});
    LoneTopic& topic = node_.topics.back();
    topic.durability = wal::DurabilityClass::kProcess;
    topic.configs = {{"retention.ms", "1000"}, {"no.such", "1"}};
    node_.next_producer_id = 2001;
    node_.cluster_id = "mine";
    node_.groups["readers"] = "image";
    node_.offsets = {{"readers", {"orders", 0, {.offset = Offset{7}, .metadata = "mine"}}},
                     {"readers", {"deleted", 0, {.offset = Offset{8}}}},
                     {std::string(1024, 'x'), {"orders", 0, {.offset = Offset{9}}}}};
    const cluster::ClusterState state = this->state();
    const cluster::Topic& orders = *state.find_topic("orders");
    EXPECT_EQ(orders.config.durability, cluster::Durability::kProcess);
    EXPECT_EQ(orders.config.retention.max_age_ms, 1000U);
    EXPECT_FALSE(orders.config.settings.contains("no.such"));
    EXPECT_EQ(content().records.copies.front().second.log, "user_data/process");
    EXPECT_EQ(orders.cursors.at(std::string(1024, 'x')).offset, Offset{9});
    EXPECT_EQ(orders.cursors.at("readers").offset, Offset{7});
    EXPECT_EQ(orders.cursors.at("readers").note.metadata, "mine");
    EXPECT_EQ(state.data().next_producer, 2001U);
    EXPECT_EQ(state.note("cluster/id").text, "mine");
    EXPECT_EQ(state.note("group/readers").text, "image");
}

// The first servers wrote down the class of every topic, whether somebody had set it or not.
TEST_F(AdoptionTest, AClassThatNobodySetIsNoSetting) {
    add("usual", {});
    node_.topics.back().configs = {{"walrus.durability", "disk", true}};
    add("other", {});
    node_.topics.back().configs = {{"walrus.durability", "process", true}};
    node_.topics.back().durability = wal::DurabilityClass::kProcess;
    const cluster::ClusterState state = this->state();
    EXPECT_THAT(state.find_topic("usual")->config.settings,
                ElementsAre(Pair(cluster::kTargetFactorSetting, "3")));
    EXPECT_EQ(state.find_topic("other")->config.settings.at("walrus.durability"), "process");
}

TEST_F(AdoptionTest, TheLongestNameMayHaveManyPartitions) {
    const std::string name(249, 'x');
    for (int i = 0; i < 1001; ++i) add(name, {});
    EXPECT_NE(state().find_topic(name + "/1000"), nullptr);
}

}  // namespace
}  // namespace walrus::node
