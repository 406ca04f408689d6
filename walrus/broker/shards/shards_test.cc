#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "walrus/broker/testing/test_world.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

class ShardsTest : public ::testing::Test {
protected:
    ShardsTest() { world_.shards = {.count = 3}; }

    void restart(cluster::NodeId id, member::ShardOptions shards) {
        world_.kill(id);
        world_.shards = std::move(shards);
        world_.start(id);
    }
    const cluster::Topic& partition(const std::string& name) {
        return *world_.member(1).state().find_topic(name);
    }
    std::uint32_t shard_of(const std::string& name) {
        return world_.member(1).shard_of(partition(name).id);
    }
    // Sends a batch as a connection would, and collects its outcome in `outcomes`.
    void send(std::vector<AppendOutcome>& outcomes, const std::string& value) {
        const auto collect = [](void* list, const AppendResult& result) {
            static_cast<std::vector<AppendOutcome>*>(list)->push_back(result.outcome);
        };
        world_.partition(1, "t", 0)->append_kept(
            as_bytes(records::one_record_batch(as_bytes(value), 0)), [](Bytes) { return nullptr; },
            {}, {collect, &outcomes});
    }
    void run_both_loops(int steps) {
        for (int step = 0; step < steps; ++step) {
            other_loop_.advance_ms(10);
            world_.run_for(10);
        }
    }

    testing::ManualLoop other_loop_;
    const member::ShardOptions on_other_loop_{.count = 3, .loops = {&other_loop_}};
    World world_{testing::test_seed()};
};

TEST_F(ShardsTest, TheLeadersOfEachBrokerAreSpreadOverItsShards) {
    world_.make(3);
    ASSERT_TRUE(world_.create(1, {.name = "t", .partitions = 90}));
    std::map<std::uint32_t, int> leaders;
    for (const auto& [id, each] : world_.member(1).state().data().topics)
        if (each.last().leader.node == 1) ++leaders[world_.member(1).shard_of(id)];
    EXPECT_EQ(leaders[0], 0);
    for (const std::uint32_t shard : {1U, 2U, 3U}) EXPECT_GE(leaders[shard], 5) << shard;
}

TEST_F(ShardsTest, ExistingPartitionsAreSpreadOverAnyNumberOfShards) {
    world_.shards = {};
    world_.make(1);
    std::map<std::string, std::vector<Consumed>> records;
    for (int i = 0; i < 30; ++i) {
        records["t" + std::to_string(i)] = {};
        ASSERT_TRUE(world_.create(1, {.name = "t" + std::to_string(i)}));
    }
    for (const std::uint32_t count : {1U, 2U, 5U, 1U, 3U}) {
        restart(1, {.count = count});
        ASSERT_TRUE(world_.wait_for_live(1));
        std::map<std::uint32_t, std::uint32_t> partitions;
        for (auto& [topic, expected] : records) {
            const std::string value = topic + " with " + std::to_string(count);
            ASSERT_EQ(world_.produce(1, topic, {value}).outcome, AppendOutcome::kAppended);
            expected.push_back({expected.size(), value});
            EXPECT_EQ(world_.consume(topic), expected);
            ++partitions[shard_of(topic)];
        }
        EXPECT_EQ(partitions.contains(0), count == 1);
        for (const auto& [shard, owned] : partitions) EXPECT_EQ(owned, 30 / count) << shard;
        EXPECT_EQ(world_.member(1).wal_count(), 1U);
    }
}

TEST_F(ShardsTest, ALoopThatCatchesUpKnowsWhatTheMainLoopHasToldItsClients) {
    world_.make(1);
    restart(1, on_other_loop_);
    run_both_loops(200);
    const std::unique_ptr<LoopBroker> other = world_[1].attach({&world_.loop(), &other_loop_}, 1);
    EXPECT_EQ(other->route("t", 0), std::nullopt);
    ASSERT_TRUE(world_.create(1, {.name = "t"}));  // The other loop does not run meanwhile.
    const std::optional<PartitionRoute> route = other->route("t", 0);
    ASSERT_TRUE(route);
    EXPECT_EQ(route->loop, 1U);
    EXPECT_EQ(*other->topic_name(world_[1].topic_uuid("t")), "t");
    other->catch_up();
    ASSERT_NE(other->find(*route), nullptr);
    EXPECT_TRUE(other->find(*route)->is_led_here());
    ASSERT_TRUE(world_.drop(1, "t"));
    EXPECT_EQ(other->route("t", 0), std::nullopt);
    other->catch_up();
    EXPECT_EQ(other->find(*route), nullptr);
}

TEST_F(ShardsTest, ACallRunsOnThePartitionsLoopAndItsOffsetsArriveBeforeItsReply) {
    world_.make(1);
    restart(1, on_other_loop_);
    run_both_loops(200);
    ASSERT_TRUE(world_.create(1, {.name = "t"}));
    std::vector<AppendOutcome> outcomes;
    send(outcomes, "a");
    run_both_loops(20);
    ASSERT_EQ(outcomes, std::vector{AppendOutcome::kAppended});
    const std::shared_ptr<PartitionView> view = world_[1].find("t", 0)->kept();
    std::vector<Result<Offset>> ends;
    const OffsetCallback on_end = [&](const Result<Offset>& end) {
        EXPECT_EQ(view->info().high_watermark, end.value_or(Offset()));
        ends.push_back(end);
    };
    view->call(&Partition::end_offset, on_end);
    world_.run_for(100);
    EXPECT_TRUE(ends.empty());
    run_both_loops(5);
    ASSERT_TRUE(world_.drop(1, "t"));
    view->call(&Partition::end_offset, on_end);
    run_both_loops(5);
    world_[1].close();
    view->call(&Partition::end_offset, on_end);
    ASSERT_EQ(ends.size(), 3U);
    EXPECT_EQ(*ends[0], Offset{1});
    EXPECT_EQ(ends[1].error().code, Errc::kNotFound);
    EXPECT_EQ(ends[2].error().code, Errc::kClosed);
}

TEST_F(ShardsTest, OtherBrokersTakeOverFromABrokerWithAStalledShard) {
    world_.make(3);
    restart(1, on_other_loop_);
    run_both_loops(300);
    ASSERT_TRUE(world_.create(2, {.name = "t", .assignments = {{1, 2, 3}}}));
    ASSERT_EQ(world_.leader("t"), 1U);
    world_.run_for(6'000);
    ASSERT_NE(world_.leader("t"), 1U);
    EXPECT_EQ(world_.produce(world_.leader("t"), "t", {"a"}).outcome, AppendOutcome::kAppended);
    run_both_loops(700);  // This includes the probation.
    EXPECT_EQ(world_.member(2).state().node(1)->state, cluster::NodeState::kLive);
}

TEST_F(ShardsTest, AFailedWriteOfOneShardStopsTheBrokerAndIsNotAcknowledged) {
    bool has_failed = false;
    world_.broker_options.failed = [&](const Error&) { has_failed = true; };
    world_.make(1);
    ASSERT_TRUE(world_.create(1, {.name = "t"}));
    using Kind = testing::SimOperation::Kind;
    for (const Kind kind : {Kind::kDurableWrite, Kind::kSync})
        world_.disk(1).fail_when(testing::fault_on(kind, "member/replicas/"), Errc::kIo);
    std::vector<AppendOutcome> outcomes;
    send(outcomes, "lost");
    EXPECT_TRUE(world_.run_until([&] { return has_failed; }));
    world_.kill(1);
    EXPECT_EQ(outcomes, std::vector{AppendOutcome::kFailed});
}

}  // namespace
}  // namespace walrus::broker
