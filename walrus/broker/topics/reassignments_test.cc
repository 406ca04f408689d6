#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "walrus/base/wire.h"
#include "walrus/broker/testing/test_world.h"

namespace walrus::broker {
namespace {

using ::testing::ElementsAre;

// The parameter says whether the partition has a manual assignment.  It starts on brokers 2 and 1.
class ReassignmentTest : public ::testing::TestWithParam<bool> {
protected:
    void SetUp() override {
        world_.make(4);
        TopicSpec spec{"t", 1, 2, {{"follower.replication.throttled.replicas", "0:3"}}};
        if (GetParam()) spec.assignments = {{2, 1}};
        ASSERT_TRUE(world_.create(1, spec));
        ASSERT_THAT(info().replicas, ElementsAre(2, 1));
        for (int i = 0; i < 10; ++i) write();
        throttle_broker_3("100");
    }
    void write() {
        ASSERT_TRUE(world_.produce(world_.leader("t"), "t", {std::string(20'000, 'x')}).status);
    }
    void throttle_broker_3(const std::string& rate) {
        const std::map<std::string, std::string> configs{
            {"follower.replication.throttled.rate", rate}};
        world_.member(4).propose(cluster::SetNotes{{{"configs/4/", wire::encode(1, configs)}}},
                                 [](const auto&) {});
        world_.run_for(500);
    }
    Status reassign(std::vector<BrokerId> target) {
        std::optional<Status> result;
        world_[4].assign({"t", 0}, std::move(target), [&](const Status& done) { result = done; });
        world_.run_for(3'000);
        return result.value();
    }
    std::string decommission(cluster::NodeId id) {
        std::string message;
        world_.member(4).operate({member::OperationKind::kRemove, id}, 20'000,
                                 [&](const Result<std::string>& result) {
                                     message = result ? *result : result.error().message;
                                 });
        EXPECT_TRUE(world_.run_until([&] { return !message.empty(); }));
        return message;
    }
    PartitionInfo info() { return world_[1].find("t", 0)->info(); }
    Assignment assignment() { return world_[1].find("t", 0)->assignment(); }
    const cluster::Topic& partition() { return *world_.member(1).state().find_topic("t"); }
    std::set<cluster::NodeId> storing_brokers() {
        std::set<cluster::NodeId> brokers;
        for (const auto& [number, segment] : partition().segments)
            for (const cluster::ReplicaId& replica : segment.replicas) brokers.insert(replica.node);
        return brokers;
    }

    World world_{1};
};

TEST_P(ReassignmentTest, TheOriginalReplicasServeUntilTheTargetHasEverything) {
    ASSERT_TRUE(reassign({3}));
    write();
    EXPECT_THAT(info().replicas, ElementsAre(3, 2, 1));
    EXPECT_THAT(info().in_sync, ElementsAre(2, 1));
    EXPECT_EQ(info().leader, 2);
    EXPECT_EQ(partition().config.settings.at("/reassign-from"), "2,1");
    EXPECT_EQ(partition().config.settings.at("/reassign-to"), "3");
    EXPECT_THAT(assignment().adding, ElementsAre(3));
    EXPECT_THAT(assignment().removing, ElementsAre(2, 1));

    world_.kill(1);
    world_.start(1);
    ASSERT_TRUE(world_.wait_for_live(4));
    throttle_broker_3("100000000");
    ASSERT_TRUE(world_.run_until([&] { return !assignment().is_moving; }));
    EXPECT_THAT(info().replicas, ElementsAre(3));
    EXPECT_THAT(storing_brokers(), ElementsAre(3));
    EXPECT_EQ(world_.consume("t").size(), 11U);
    EXPECT_FALSE(reassign({}));
}

TEST_P(ReassignmentTest, CancellingRestoresTheOriginalStateAfterTheTargetHasChanged) {
    const cluster::TopicConfig before = partition().config;
    ASSERT_TRUE(reassign({3}));
    write();
    ASSERT_TRUE(reassign({4, 3, 1}));
    write();
    EXPECT_THAT(info().replicas, ElementsAre(4, 3, 1, 2));
    EXPECT_THAT(info().in_sync, ElementsAre(4, 1, 2));
    ASSERT_TRUE(reassign({}));
    EXPECT_FALSE(assignment().is_moving);
    EXPECT_THAT(info().replicas, ElementsAre(2, 1));
    EXPECT_THAT(storing_brokers(), ElementsAre(1, 2));
    EXPECT_EQ(partition().config, before);
    EXPECT_EQ(world_.consume("t").size(), 12U);
    throttle_broker_3("100000000");
    world_.run_for(3'000);
    EXPECT_THAT(storing_brokers(), ElementsAre(1, 2)) << "the abandoned copy must not be added";
}

TEST_P(ReassignmentTest, AMoveToADeadBrokerWaitsAndDoesNotSpreadToNewPartitions) {
    world_.kill(3);
    world_.run_for(5'000);
    ASSERT_TRUE(reassign({3}));
    write();
    EXPECT_THAT(info().in_sync, ElementsAre(2, 1));
    EXPECT_THAT(info().offline, ElementsAre(3));
    ASSERT_TRUE(world_.change(1, "t", {.partitions = 2}));
    EXPECT_FALSE(world_[1].find("t", 1)->assignment().is_moving);
}

TEST_P(ReassignmentTest, RemovingATargetBrokerCancelsTheMove) {
    const cluster::TopicConfig before = partition().config;
    ASSERT_TRUE(reassign({3, 4}));
    const cluster::TopicConfig moving = partition().config;
    world_.kill(3);
    EXPECT_THAT(decommission(3), ::testing::HasSubstr("reassignment of 1 partitions"));
    EXPECT_FALSE(assignment().is_moving);
    ASSERT_TRUE(world_.run_until([&] { return partition().config == before; }));
    EXPECT_THAT(storing_brokers(), ElementsAre(1, 2));

    // A broker that has not heard of the removal yet starts the same move again.
    world_.member(4).propose(cluster::UpdateTopic{partition().id, partition().version, moving},
                             [](const auto&) {});
    ASSERT_TRUE(world_.run_until([&] { return partition().config == moving; }));
    EXPECT_TRUE(world_.run_until([&] { return partition().config == before; }));
}

TEST_P(ReassignmentTest, RemovingAnOriginalBrokerLetsTheMoveFinish) {
    ASSERT_TRUE(reassign({3, 4}));
    world_.kill(2);
    EXPECT_THAT(decommission(2), ::testing::HasSubstr("was removed"));
    throttle_broker_3("100000000");
    ASSERT_TRUE(world_.run_until([&] { return !assignment().is_moving; }));
    EXPECT_THAT(storing_brokers(), ElementsAre(3, 4));
    EXPECT_EQ(world_.consume("t").size(), 10U);
}

TEST_P(ReassignmentTest, OneOfTwoConcurrentMovesWinsWhileControllersCrash) {
    throttle_broker_3("100000000");
    world_.network().set_delay_ms(5);
    int accepted = 0;
    const auto count = [&](const Status& status) { accepted += status ? 1 : 0; };
    world_[3].assign({"t", 0}, {3, 4}, count);
    world_[4].assign({"t", 0}, {4, 3}, count);
    ASSERT_TRUE(world_.run_until([&] { return accepted == 2; }));
    const std::vector<BrokerId> target = assignment().nodes;
    ASSERT_TRUE(assignment().is_moving);
    for (std::uint64_t run_ms = 0; run_ms < 200; run_ms += 40) {
        const cluster::NodeId controller = world_.controller();
        world_.run_for(run_ms);
        world_.kill(controller);
        world_.start(controller);
        ASSERT_TRUE(world_.wait_for_live(4));
    }
    ASSERT_TRUE(world_.run_until([&] { return !assignment().is_moving; }));
    EXPECT_EQ(info().replicas, target);
    EXPECT_THAT(storing_brokers(), ElementsAre(3, 4));
    EXPECT_EQ(world_.consume("t").size(), 10U);
}

INSTANTIATE_TEST_SUITE_P(AutomaticAndManual, ReassignmentTest, ::testing::Bool());

}  // namespace
}  // namespace walrus::broker
