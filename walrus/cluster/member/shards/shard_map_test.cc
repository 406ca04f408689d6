#include "walrus/cluster/member/shards/shard_map.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "walrus/cluster/metadata/test_cluster_state.h"

namespace walrus::member {
namespace {

void expect_even_shards(const cluster::ClusterState& state, cluster::NodeId self,
                        std::uint32_t shards) {
    ShardMap map(self, shards);
    std::vector<int> replicas(shards);
    std::vector<int> leaders(shards);
    for (const auto& [id, partition] : state.data().topics) {
        map.add(state, partition);
        if (partition.last().has_replica(self)) ++replicas.at(map.shard_of(id) - 1);
        if (partition.last().leader.node == self) ++leaders.at(map.shard_of(id) - 1);
    }
    EXPECT_LE(std::ranges::max(replicas) - std::ranges::min(replicas), 2);
    EXPECT_LE(std::ranges::max(leaders) - std::ranges::min(leaders), 1);
}

TEST(ShardMapTest, ShardsAreUsedEvenlyWithAnyNumberOfBrokers) {
    for (cluster::NodeId brokers = 1; brokers <= 9; ++brokers) {
        for (std::uint32_t factor = 1; factor <= 3; ++factor) {
            SCOPED_TRACE(::testing::Message() << brokers << " brokers, factor " << factor);
            cluster::TestState test(brokers);
            const cluster::TopicConfig config{factor, 1, 1};
            for (std::uint64_t i = 0; i < 54; ++i)
                test.run(cluster::CreateTopic{
                    std::to_string(i), config,
                    *cluster::place_segment(test.state.data(), {.config = config, .spread = i})});
            expect_even_shards(test.state, 1, 2);
            expect_even_shards(test.state, brokers, 3);
        }
    }
}

TEST(ShardMapTest, PinnedPartitionsStayAndNewOnesFillTheEmptiestShard) {
    cluster::TestState test;
    ShardMap map(1, 2);
    const auto create = [&](const std::string& name) {
        const cluster::TopicId id = test.create(name);
        map.add(test.state, *test.state.topic(id));
        return map.shard_of(id);
    };
    for (const cluster::TopicId id : {1U, 2U}) map.pin(id, 1);
    for (const char* name : {"a", "b"}) EXPECT_EQ(create(name), 1U);
    for (const char* name : {"c", "d"}) EXPECT_EQ(create(name), 2U);
    for (const cluster::TopicId id : {1U, 2U}) map.remove(id);
    for (const char* name : {"e", "f"}) EXPECT_EQ(create(name), 1U);
}

TEST(ShardMapTest, StoredPartitionsAreSpreadOverTheShards) {
    cluster::TestState test(3);
    ShardMap map(1, 3);
    const cluster::TopicConfig config{3, 1, 1};
    for (std::uint64_t i = 0; i < 54; ++i)
        test.run(cluster::CreateTopic{
            std::to_string(i), config,
            *cluster::place_segment(test.state.data(), {.config = config, .spread = i})});
    std::vector<int> replicas(4);
    std::vector<int> leaders(4);
    for (const auto& [id, partition] : test.state.data().topics) {
        map.add_stored(test.state, id);
        ++replicas.at(map.shard_of(id));
        if (partition.last().leader.node == 1) ++leaders.at(map.shard_of(id));
    }
    EXPECT_EQ(replicas, (std::vector{0, 18, 18, 18}));
    EXPECT_EQ(leaders, (std::vector{0, 6, 6, 6}));
}

TEST(ShardMapTest, AnyRegularChoiceOfLeadersAfterARestartUsesAllShards) {
    const cluster::TestState test;
    for (std::uint32_t shards = 2; shards <= 8; ++shards) {
        ShardMap map(1, shards);
        const cluster::TopicId end = 1000 + 600 * shards;
        for (cluster::TopicId id = 1000; id < end; ++id) map.add_stored(test.state, id);
        for (std::uint32_t brokers = 2; brokers <= 6; ++brokers) {
            std::vector<std::uint32_t> leaders(shards);
            for (cluster::TopicId id = 1000; id < end; id += brokers)
                ++leaders.at(map.shard_of(id) - 1);
            EXPECT_LE(std::ranges::max(leaders), 600 / brokers * 4 / 3) << shards << ' ' << brokers;
        }
    }
}

}  // namespace
}  // namespace walrus::member
