// Changes of the topic defaults, and the conversion of topics that have no record.
#include <gmock/gmock.h>

#include "walrus/broker/testing/test_topics.h"
#include "walrus/broker/topics/topic_checks.h"
#include "walrus/cluster/metadata/leader_rotation.h"
#include "walrus/cluster/metadata/placement.h"

namespace walrus::broker {
namespace {

class TopicUpdaterTest : public ::testing::Test {
protected:
    void restart_with(const std::vector<ConfigEntry>& defaults,
                      const std::vector<cluster::NodeId>& brokers = {1, 2, 3}) {
        world_.broker_options.topic_defaults = defaults;
        for (const cluster::NodeId id : brokers) world_.restart(id);
    }
    // Returns the config of a partition as release 0.4.0 creates it.
    static cluster::TopicConfig old_config(const std::vector<ConfigEntry>& entries,
                                           const std::vector<ConfigEntry>& defaults = {}) {
        return configs_of({.topic_defaults = defaults})->of_new_topic(3, 3, entries).value();
    }
    // Adds a partition without a record.  The conversion of a topic begins with partition 0.
    void add_partition(const std::string& name, const cluster::TopicConfig& config) {
        const auto next =
            cluster::place_segment(world_.state().data(), {.config = config, .leader = 1});
        world_.member(1).propose(cluster::CreateTopic{name, config, *next}, [](const auto&) {});
        ASSERT_TRUE(
            world_.run_until([&] { return world_.member(1).state().find_topic(name) != nullptr; }));
    }
    bool is_converted() { return !world_.state().data().topic_records.empty(); }
    void await_conversion() {
        ASSERT_TRUE(world_.run_until([&] { return is_converted(); }));
        world_.run_for(500);
    }
    // Adds a topic whose settings leave no space for the retention that its conversion must keep.
    void add_unconvertible_topic() {
        world_.broker_options.topic_defaults = {{"retention.ms", "1"}};
        world_.make(3);
        cluster::TopicConfig config = old_config({{"segment.index.bytes", "1048576"}});
        while (cluster::fault_of(config) == nullptr) config.settings["x"] += 'x';
        config.settings["x"].pop_back();
        add_partition("t", config);
        world_.run_for(5'000);
        ASSERT_FALSE(is_converted());
    }
    std::string warnings() {
        std::string all;
        for (const TopicWarning& each : topic_warnings(world_.state())) all += each.message;
        return all;
    }
    void expect_reported(const std::string& name, const std::string& value) {
        for (const cluster::NodeId id : world_.running())
            EXPECT_EQ(world_.reported(id, name), value) << name << " on broker " << id;
    }

    TopicWorld world_;
};

TEST_F(TopicUpdaterTest, ADefaultChangesWhenTheLastBrokerHasIt) {
    world_.broker_options.topic_defaults = {{"retention.ms", "9000"}};
    world_.make(3);
    ASSERT_TRUE(world_.create(1, {"t", 3}));
    const std::vector<ConfigEntry> changed = {{"retention.ms", "4000"},
                                              {"min.insync.replicas", "1"}};
    restart_with(changed, {1, 2});
    ASSERT_TRUE(world_.create(1, {"new"}));
    expect_reported("retention.ms", "9000");
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(9'000));
    EXPECT_THAT(warnings(), ::testing::HasSubstr("broker 3 has 9000"));

    restart_with(changed, {3});
    expect_reported("retention.ms", "4000");
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(4'000));
    EXPECT_EQ(world_.state().find_topic("t/2")->config.min_ack, 1U);
    EXPECT_EQ(warnings(), "");
    EXPECT_TRUE(may_clean_up(world_.state().data(), *world_.state().find_topic("t/2")));
}

TEST_F(TopicUpdaterTest, ADefaultPolicyOfCompactEndsDeletionByAgeUntilItIsTakenBack) {
    world_.make(3);
    ASSERT_TRUE(world_.create(1, {"t", 2, 3, {{"retention.ms", "4000"}}}));
    restart_with({{"cleanup.policy", "compact"}, {"retention.ms", "1"}});
    expect_reported("cleanup.policy", "compact");
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(0));
    restart_with({});
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(4'000));
}

TEST_F(TopicUpdaterTest, AnUpgradeKeepsARetentionThatIsLongerThanTheDefault) {
    world_.broker_options.topic_defaults = {{"retention.ms", "1"}, {"retention.bytes", "1"}};
    world_.make(3);
    for (const char* name : {"t/1", "t"})
        add_partition(name, old_config({}, {{"retention.ms", "9000"}}));
    await_conversion();
    expect_reported("retention.bytes", "-1");
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(9'000));
    EXPECT_EQ(warnings(), "");
}

TEST_F(TopicUpdaterTest, AConvertedTopicFollowsLaterDefaults) {
    world_.make(3);
    for (const char* name : {"t/1", "t"}) add_partition(name, old_config({}));
    await_conversion();
    restart_with({{"retention.ms", "-1"}});
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(0));
}

TEST_F(TopicUpdaterTest, PartitionsThatDisagreeGetTheLongestRetention) {
    world_.make(3);
    add_partition("t/2", old_config({{"retention.ms", "9000000"}}));
    add_partition("t/1", old_config({{"retention.ms", "1"}}));
    add_partition("t", old_config({{"retention.ms", "5000000"}}));
    await_conversion();
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(9'000'000));
    EXPECT_THAT(warnings(), ::testing::HasSubstr("topics alter t --config retention.ms=9000000`"));
    ASSERT_TRUE(world_.configure(1, "t", {{"retention.ms", "9000000"}}));
    EXPECT_EQ(warnings(), "");
}

TEST_F(TopicUpdaterTest, ContradictingPoliciesNeitherCompactNorDelete) {
    world_.make(3);
    add_partition("t/1", old_config({}));
    add_partition("t", old_config({{"cleanup.policy", "compact"}}));
    await_conversion();
    expect_reported("cleanup.policy", "delete");
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(0));
}

TEST_F(TopicUpdaterTest, AnUpgradeEndsTheFormerDefaultRotationAndCorrectsStaleQuorums) {
    world_.max_cluster_version = cluster::kClusterVersion8;
    world_.broker_options.topic_defaults = {{"walrus.leader.rotation", "replicas"}};
    world_.make(3);
    ASSERT_TRUE(world_.create(1, {"t"}));
    ASSERT_TRUE(world_.create(1, {"own", 1, 3, {{"walrus.leader.rotation", "replicas"}}}));
    restart_with({});
    const auto partition = [&](const char* name) { return world_.state().find_topic(name); };
    cluster::TopicConfig stale = partition("t")->config;
    stale.ack_quorum = 3;
    world_.member(1).propose(
        cluster::UpdateTopic{partition("t")->id, partition("t")->version, stale},
        [](const auto&) {});
    world_.run_for(500);
    expect_reported("walrus.leader.rotation", "replicas");
    expect_reported("walrus.ack.quorum", "3");

    world_.max_cluster_version = cluster::kMaxClusterVersion;
    restart_with({});
    expect_reported("walrus.leader.rotation", "off");
    expect_reported("walrus.ack.quorum", "2");
    EXPECT_EQ(cluster::leader_rotation(partition("own")->config),
              cluster::LeaderRotation::kReplicas);
}

TEST_F(TopicUpdaterTest, OrphansStayHiddenUntilTheTopicGrowsOverThem) {
    world_.make(3);
    for (const char* name : {"t/3", "t"}) add_partition(name, old_config({}));
    await_conversion();
    const cluster::TopicId orphan = world_.state().find_topic("t/3")->id;
    EXPECT_THAT(warnings(), ::testing::HasSubstr("add-partitions t --partitions 4"));
    ASSERT_TRUE(world_.change(1, "t", {.partitions = 3}));
    EXPECT_EQ(world_.visible(1), 3);
    ASSERT_TRUE(world_.change(1, "t", {.partitions = 4}));
    EXPECT_EQ(world_.visible(1), 4);
    EXPECT_EQ(world_.state().find_topic("t/3")->id, orphan);
    EXPECT_EQ(warnings(), "");
}

TEST_F(TopicUpdaterTest, APendingChangeOfAnEarlierReleaseIsFinishedBeforeTheConversion) {
    world_.make(3);
    add_partition("t/1", old_config({{"retention.ms", "9000000"}}));
    cluster::TopicConfig changed = old_config({{"retention.ms", "5000000"}});
    changed.settings["/pending"] = "2 5 0 0";  // From 2 to 5 partitions, and all are outdated.
    add_partition("t", changed);
    ASSERT_FALSE(is_converted());
    EXPECT_TRUE(world_.change(2, "t", {.partitions = 6}));
    EXPECT_EQ(world_.visible(2), 6);
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(5'000'000));
    EXPECT_EQ(warnings(), "");
}

TEST_F(TopicUpdaterTest, AChangeOfItsConfigConvertsATopicThatTheControllerCannotConvert) {
    add_unconvertible_topic();
    ASSERT_TRUE(world_.configure(1, "t", {{"segment.index.bytes", "", true}}));
    EXPECT_TRUE(is_converted());
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(604'800'000));
}

TEST_F(TopicUpdaterTest, ATopicThatTheControllerCannotConvertCanBeDeleted) {
    add_unconvertible_topic();
    EXPECT_TRUE(world_.drop(1, "t"));
    EXPECT_TRUE(world_.member(1).state().data().topics.empty());
}

TEST_F(TopicUpdaterTest, ACreationThatLacksBrokersIsReportedAndFinishesWhenTheyReturn) {
    world_.make(3);
    world_.network().set_delay_ms(100);
    const cluster::NodeId stopped = world_.controller() % 3 + 1;
    world_[world_.controller()].create_topic({"t", 600, 3, {{"min.insync.replicas", "3"}}}, false,
                                             [](const Status&) {});
    world_.kill(stopped);
    ASSERT_TRUE(world_.run_until([&] { return !warnings().empty(); }));
    EXPECT_THAT(warnings(), ::testing::HasSubstr("start the brokers that are down"));
    world_.start(stopped);
    EXPECT_TRUE(world_.run_until([&] { return world_.visible(stopped) == 600; }));
    EXPECT_EQ(warnings(), "");
}

}  // namespace
}  // namespace walrus::broker
