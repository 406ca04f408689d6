// The replication and the configs that a request asks for are in force, or the request is rejected.
#include <gmock/gmock.h>

#include <array>
#include <map>

#include "walrus/broker/testing/test_topics.h"

namespace walrus::broker {
namespace {

class RequestedConfigsTest : public ::testing::Test {
protected:
    using Overrides = std::map<std::string, std::string>;

    const cluster::Topic& partition(const std::string& name) {
        return *world_.state().find_topic(name);
    }
    // Returns true if all segments of the partition come to have this many replicas.
    bool await_replicas(const std::string& name, std::size_t count) {
        return world_.run_until([&] {
            return std::ranges::all_of(partition(name).segments,
                                       [&](const auto& entry) {
                                           return entry.second.replicas.size() == count ||
                                                  entry.second.length == 0;
                                       }) &&
                   partition(name).last().replicas.size() == count;
        });
    }
    Status reassign(std::int32_t index, std::vector<BrokerId> brokers) {
        std::optional<Status> result;
        world_[1].assign({"t", index}, std::move(brokers),
                         [&](const Status& done) { result = done; });
        world_.run_for(3'000);
        return result.value();
    }
    Overrides overrides(cluster::NodeId at) {
        Overrides found;
        const TopicDescription topic = world_[at].describe("t").value();
        for (const ConfigEntry& entry : topic.spec.configs)
            if (!entry.is_default) found[entry.name] = entry.value;
        return found;
    }

    TopicWorld world_;
};

TEST_F(RequestedConfigsTest, AnInheritedFactorIsReachedAsBrokersJoinAndAnExplicitOneStays) {
    world_.make(1);
    ASSERT_TRUE(world_.create(1, {"t", 3}));
    ASSERT_TRUE(world_.create(1, {"created", 1, 1}));
    ASSERT_TRUE(world_.create(1, {"altered", 2}));
    ASSERT_TRUE(world_.configure(1, "altered", {{"walrus.replication.factor", "1"}}));
    ASSERT_TRUE(reassign(1, {1}));
    ASSERT_TRUE(world_.produce(1, "t", {"early"}).status);
    EXPECT_EQ(partition("t").config.replication_factor, 1U);

    world_.make(2);
    EXPECT_TRUE(await_replicas("t", 2));
    world_.make(4);
    EXPECT_TRUE(await_replicas("t", 3));
    EXPECT_TRUE(await_replicas("t/2", 3));
    EXPECT_EQ(world_.reported(1, "min.insync.replicas"), "2");
    EXPECT_EQ(overrides(1), Overrides());
    for (const char* name : {"t/1", "created", "altered", "altered/1"})
        EXPECT_EQ(partition(name).config.replication_factor, 1U) << name;

    world_.kill(1);
    EXPECT_THAT(world_.consume("t"), ::testing::ElementsAre(Consumed{0, "early"}));
}

TEST_F(RequestedConfigsTest, AMessageLimitThatTheBrokersCannotMeetIsRejected) {
    world_.make(1);
    const ConfigEntry unlimited{"max.message.bytes", "2147483647"};
    EXPECT_FALSE(world_.create(1, {.name = "t", .configs = {unlimited}}));
    ASSERT_TRUE(world_.create(1, {"t"}));
    const Status altered = world_.configure(1, "t", {{"max.message.bytes", "10000000"}});
    ASSERT_FALSE(altered);
    EXPECT_THAT(altered.error().message, ::testing::HasSubstr("ring_size_bytes"));
    EXPECT_EQ(overrides(1), Overrides());

    // A copy may set that value, and a request may repeat the value that a topic has.
    EXPECT_TRUE(world_.configure(1, "t", {unlimited, {"walrus.accept.gaps", "true"}}));
    EXPECT_TRUE(world_.configure(1, "t", {unlimited, {"retention.ms", "1000"}}));
}

TEST_F(RequestedConfigsTest, ADrainLowersNoFactorForGood) {
    world_.make(3);
    const auto operate = [&](member::OperationKind kind, cluster::NodeState state) {
        world_.member(1).operate({kind, 3}, 20'000, [](const auto&) {});
        return world_.run_until([&] { return world_.member(1).state().node(3)->state == state; });
    };
    ASSERT_TRUE(operate(member::OperationKind::kDrain, cluster::NodeState::kDraining));
    EXPECT_FALSE(world_.create(1, {"explicit", 1, 3}));
    ASSERT_TRUE(world_.create(1, {"t"}));
    ASSERT_TRUE(operate(member::OperationKind::kUndrain, cluster::NodeState::kLive));
    EXPECT_TRUE(await_replicas("t", 3));
}

TEST_F(RequestedConfigsTest, OverridesEqualWhatWasSetAndAreInForceAfterAnySequenceOfChanges) {
    const std::array<ConfigEntry, 11> choices = {{{"min.insync.replicas", "1"},
                                                  {"min.insync.replicas", "2"},
                                                  {"min.insync.replicas", "3"},
                                                  {"walrus.ack.quorum", "1"},
                                                  {"walrus.ack.quorum", "3"},
                                                  {"walrus.durability", "process"},
                                                  {"flush.messages", "1"},
                                                  {"cleanup.policy", "compact"},
                                                  {"retention.ms", "604800000"},
                                                  {"segment.ms", "-1"},
                                                  {"max.message.bytes", "5000"}}};
    SeededRandom random(testing::test_seed());
    world_.make(4);
    ASSERT_TRUE(world_.create(1, {"t", 2}));
    Overrides expected;
    const auto expected_number = [&](const char* name, std::uint32_t otherwise) {
        return expected.contains(name) ? static_cast<std::uint32_t>(std::stoul(expected[name]))
                                       : otherwise;
    };
    for (int step = 0; step < 100 && !HasFailure(); ++step) {
        ConfigEntry change = choices.at(random.next() % choices.size());
        change.is_default = random.next() % 2 == 0;
        std::vector<BrokerId> brokers = {1, 2, 3, 4};
        brokers.resize(1 + random.next() % 4);
        if (const std::uint64_t kind = random.next() % 6; kind == 0) {
            (void)reassign(static_cast<std::int32_t>(random.next() % 2), brokers);
        } else if (kind == 1) {
            (void)world_.configure(1, "t",
                                   {{"walrus.replication.factor", std::to_string(brokers.size())}});
        } else if (world_.configure(1, "t", {change})) {
            expected[change.name] = change.value;
            if (change.is_default) expected.erase(change.name);
        }
        world_.run_for(200);
        for (const cluster::NodeId id : world_.running()) EXPECT_EQ(overrides(id), expected);
        for (const char* name : {"t", "t/1"}) {
            const cluster::TopicConfig& config = partition(name).config;
            const std::uint32_t majority = config.replication_factor / 2 + 1;
            const std::uint32_t quorum = expected_number(
                "walrus.ack.quorum", std::max(majority, expected_number("min.insync.replicas", 1)));
            EXPECT_EQ(config.ack_quorum, quorum) << name << " at step " << step;
            EXPECT_EQ(config.min_ack,
                      expected_number("min.insync.replicas", std::min(majority, quorum)))
                << name << " at step " << step;
        }
    }
}

}  // namespace
}  // namespace walrus::broker
