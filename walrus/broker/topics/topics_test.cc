// Topic creation when a proposal times out and is repeated.
#include <gtest/gtest.h>

#include "walrus/broker/testing/test_world.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

class TopicCreationTest : public ::testing::Test {
protected:
    TopicCreationTest() {
        world_.broker_options.patience_ms = 30'000;
        world_.make(3);
        world_.network().set_delay_ms(10);
        asked_ = world_.controller() % 3 + 1;
    }
    void start_creation() {
        world_[asked_].create_topic({.name = "t"}, false, [&](const Status& ended) {
            status_ = ended;
            has_ended_ = true;
        });
    }
    void reconnect_after_the_proposal_timeout() {
        world_.run_for(member::MemberOptions().propose_timeout_ms + 500);
        ASSERT_FALSE(has_ended_);
        world_.network().heal_all();
        ASSERT_TRUE(world_.run_until([&] { return has_ended_; }));
    }

    Status status_;
    bool has_ended_ = false;
    World world_{testing::test_seed()};
    cluster::NodeId asked_ = 0;
};

TEST_F(TopicCreationTest, SucceedsIfItsOwnFirstAttemptWasApplied) {
    const cluster::NodeId controller = world_.controller();
    start_creation();
    world_.loop().run();
    world_.loop().advance_ms(15);
    world_.network().isolate(asked_);
    ASSERT_TRUE(world_.run_until([&] { return world_[controller].find("t", 0) != nullptr; }));
    reconnect_after_the_proposal_timeout();
    EXPECT_TRUE(status_) << status_.error().to_string();
}

TEST_F(TopicCreationTest, FailsIfAnotherClientCreatedTheTopicMeanwhile) {
    world_.network().isolate(asked_);
    start_creation();
    world_.run_for(100);
    ASSERT_TRUE(world_.create(world_.controller(), {.name = "t"}));
    reconnect_after_the_proposal_timeout();
    ASSERT_FALSE(status_);
    EXPECT_EQ(status_.error().code, Errc::kAlreadyExists);
}

}  // namespace
}  // namespace walrus::broker
