// Topic operations that race, are interrupted, or reach a broker whose metadata is old.
#include <gmock/gmock.h>

#include "walrus/broker/testing/test_topics.h"

namespace walrus::broker {
namespace {

// The parameter is the cluster version.
class TopicAdminTest : public ::testing::Test {
protected:
    static constexpr std::int32_t kWide = 2 * cluster::kTopicSlicePartitions + 10;

    TopicAdminTest() {
        world_.make(3);
        world_.network().set_delay_ms(10);
        controller_ = world_.controller();
        follower_ = controller_ % 3 + 1;
        other_ = follower_ % 3 + 1;
    }
    void create(std::uint32_t partitions, const char* retention_ms) {
        ASSERT_TRUE(world_.await(world_.send_create(controller_, partitions, retention_ms)));
        world_.run_for(200);
    }
    std::size_t stored() { return world_.member(other_).state().data().topics.size(); }
    // Waits until clients see `after` partitions, and checks that they see no number in between.
    void expect_one_step(std::int32_t before, std::int32_t after) {
        EXPECT_TRUE(world_.run_until([&] { return world_.visible(other_) != before; }));
        EXPECT_EQ(world_.visible(other_), after);
    }

    TopicWorld world_;
    cluster::NodeId controller_ = 0;
    cluster::NodeId follower_ = 0;
    cluster::NodeId other_ = 0;
};

TEST_F(TopicAdminTest, TheLoserOfTwoCreationsChangesNothing) {
    const auto winner = world_.send_create(controller_, 4, "-1");
    const auto loser = world_.send_create(follower_, 6, "3000");
    ASSERT_FALSE(loser->has_value()) << "both requests must pass the first check";
    EXPECT_TRUE(world_.await(winner));
    EXPECT_EQ(world_.await(loser).error().code, Errc::kAlreadyExists);
    EXPECT_EQ(world_.visible(follower_), 4);
    EXPECT_EQ(world_.state().data().topics.size(), 4U);
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(0));
}

TEST_F(TopicAdminTest, ABrokerThatHasSeenHalfOfACreationDeletesNoPartition) {
    const auto first = world_.send_create(controller_, kWide, "-1");
    ASSERT_TRUE(world_.run_until([&] { return stored() > 1; }));
    world_.network().isolate(other_);
    ASSERT_TRUE(world_.await(first));
    ASSERT_EQ(world_.visible(other_), 0);
    const auto second = world_.send_create(other_, 1, "3000");
    world_.network().heal_all();
    EXPECT_EQ(world_.await(second).error().code, Errc::kAlreadyExists);
    EXPECT_EQ(world_.visible(other_), kWide);
}

TEST_F(TopicAdminTest, ACreationFinishesAfterTheControllerHasDied) {
    world_.send_create(controller_, kWide, "-1");
    ASSERT_TRUE(world_.run_until([&] { return stored() > 0; }));
    world_.kill(controller_);
    ASSERT_EQ(world_.visible(other_), 0);
    expect_one_step(0, kWide);
}

TEST_F(TopicAdminTest, AGrowthFinishesAfterTheControllerHasDied) {
    create(2, "-1");
    world_.send_change(controller_, {.partitions = kWide});
    ASSERT_TRUE(world_.run_until([&] { return stored() > 2; }));
    world_.kill(controller_);
    ASSERT_EQ(world_.visible(other_), 2);
    expect_one_step(2, kWide);
}

TEST_F(TopicAdminTest, AConfigChangeFinishesAfterTheControllerHasDied) {
    create(kWide, "3000");
    world_.send_change(controller_, {{{"retention.ms", "-1"}}});
    ASSERT_TRUE(world_.run_until([&] { return world_.retentions_ms().size() == 2; }));
    world_.kill(controller_);
    EXPECT_TRUE(
        world_.run_until([&] { return world_.retentions_ms() == std::set<std::uint64_t>{0}; }));
}

TEST_F(TopicAdminTest, AnInterruptedDeletionLeavesNoOrphan) {
    create(kWide, "-1");
    world_.send_delete(controller_);
    ASSERT_TRUE(world_.run_until([&] { return stored() < kWide; }));
    world_.kill(controller_);
    ASSERT_GT(stored(), 0U);
    EXPECT_EQ(world_.visible(other_), 0);
    EXPECT_TRUE(world_.await(world_.send_create(other_, 2, "-1")));
    EXPECT_EQ(stored(), 2U);
}

TEST_F(TopicAdminTest, ConcurrentChangesAllTakeEffect) {
    create(3, "3000");
    const auto requests = {world_.send_change(follower_, {.partitions = 40}),
                           world_.send_change(controller_, {{{"retention.ms", "-1"}}}),
                           world_.send_change(other_, {{{"retention.bytes", "5"}}})};
    for (const auto& each : requests) EXPECT_TRUE(world_.await(each));
    EXPECT_EQ(world_.visible(controller_), 40);
    for (const auto& [id, partition] : world_.state().data().topics)
        EXPECT_EQ(partition.config.retention, cluster::Retention{.max_bytes = 5}) << partition.name;
}

TEST_F(TopicAdminTest, AChangeThatDependsOnTheConfigIsDerivedAgainAfterAConflict) {
    create(2, "1");
    const auto append_digit = [&](cluster::NodeId at, const char* digit) {
        return world_.send_change(
            at, {.derive_configs = [this, at, digit] {
                return std::vector<ConfigEntry>{
                    {"retention.ms", world_.reported(at, "retention.ms") + digit}};
            }});
    };
    for (const auto& each : {append_digit(controller_, "2"), append_digit(follower_, "3")})
        EXPECT_TRUE(world_.await(each));
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(123));
}

TEST_F(TopicAdminTest, DelayedRequestsDoNotTouchANewTopicOfTheSameName) {
    create(3, "-1");
    world_.network().isolate(follower_);
    const auto change = world_.send_change(follower_, {{{"retention.ms", "1"}}});
    const auto deletion = world_.send_delete(follower_);
    ASSERT_TRUE(world_.drop(controller_, "t"));
    create(5, "-1");
    world_.network().heal_all();
    EXPECT_FALSE(world_.await(change));
    ASSERT_TRUE(world_.run_until([&] { return deletion->has_value(); }));
    world_.run_for(2'000);
    EXPECT_EQ(world_.visible(follower_), 5);
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(0));
}

TEST_F(TopicAdminTest, AnIdlePartitionSurvivesItsLeaderAfterAReassignmentToThreeReplicas) {
    const auto leader = static_cast<BrokerId>(follower_);
    ASSERT_TRUE(world_.create(controller_, {"t", 1, 1, {}, {{leader}}}));
    ASSERT_TRUE(world_.produce(follower_, "t", {"a"}).status);
    world_[controller_].assign(
        {"t", 0}, {leader, static_cast<BrokerId>(controller_), static_cast<BrokerId>(other_)},
        [](const Status&) {});
    ASSERT_TRUE(
        world_.run_until([&] { return world_.reported(controller_, "walrus.ack.quorum") == "2"; }));
    world_.run_for(500);
    ASSERT_EQ(world_.state().find_topic("t")->last().ack_quorum, 2U);
    world_.kill(follower_);
    EXPECT_EQ(world_.consume("t").size(), 1U);
}

}  // namespace
}  // namespace walrus::broker
