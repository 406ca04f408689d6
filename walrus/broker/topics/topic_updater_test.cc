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
    void start_old_cluster() {
        world_.max_cluster_version = cluster::kClusterVersion6;
        world_.make(3);
    }
    void upgrade(const std::vector<ConfigEntry>& defaults = {}) {
        world_.max_cluster_version = cluster::kMaxClusterVersion;
        restart_with(defaults);
        ASSERT_TRUE(world_.run_until([&] { return !world_.state().data().topic_records.empty(); }));
        world_.run_for(500);
    }
    // Creates one partition as release 0.4.0 does.
    void add_partition(const std::string& name, const std::vector<ConfigEntry>& entries) {
        const auto config = configs_of(world_.broker_options)->of_new_topic(3, 3, entries);
        const auto next =
            cluster::place_segment(world_.state().data(), {.config = *config, .leader = 1});
        world_.member(1).propose(cluster::CreateTopic{name, *config, *next}, [](const auto&) {});
        ASSERT_TRUE(
            world_.run_until([&] { return world_.member(1).state().find_topic(name) != nullptr; }));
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

TEST_F(TopicUpdaterTest, ADefaultPolicyOfCompactEndsDeletionByAgeBeforeTheUpgradeToo) {
    start_old_cluster();
    ASSERT_TRUE(world_.create(1, {"t", 2}));
    restart_with({{"cleanup.policy", "compact"}});
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(0));
}

TEST_F(TopicUpdaterTest, AnUpgradeKeepsARetentionThatIsLongerThanTheDefault) {
    world_.broker_options.topic_defaults = {{"retention.ms", "9000"}};
    start_old_cluster();
    ASSERT_TRUE(world_.create(1, {"t", 2}));
    upgrade({{"retention.ms", "1"}, {"retention.bytes", "1"}});
    expect_reported("retention.bytes", "-1");
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(9'000));
    EXPECT_EQ(warnings(), "");
}

TEST_F(TopicUpdaterTest, AConvertedTopicFollowsLaterDefaults) {
    start_old_cluster();
    ASSERT_TRUE(world_.create(1, {"t", 2}));
    upgrade();
    restart_with({{"retention.ms", "-1"}});
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(0));
}

TEST_F(TopicUpdaterTest, PartitionsThatDisagreeKeepTheirRecordsAndGetTheLongestRetention) {
    start_old_cluster();
    add_partition("t", {{"retention.ms", "5000000"}, {"walrus.segment.records", "1"}});
    add_partition("t/1", {{"retention.ms", "1"}, {"walrus.segment.records", "1"}});
    add_partition("t/2", {{"retention.ms", "9000000"}, {"walrus.segment.records", "1"}});
    ASSERT_TRUE(world_.produce(1, "t", {"kept"}, {}, 1).status);
    world_.run_for(30'000);
    ASSERT_EQ(world_.state().find_topic("t/1")->last().base, Offset{1});
    EXPECT_THAT(warnings(), ::testing::HasSubstr("2 partitions of topic 't'"));

    upgrade();
    EXPECT_EQ(world_.state().find_topic("t/1")->log_start_offset(), Offset{0});
    EXPECT_THAT(world_.retentions_ms(), ::testing::ElementsAre(9'000'000));
    EXPECT_THAT(warnings(), ::testing::HasSubstr("topics alter t --config retention.ms=9000000`"));
    ASSERT_TRUE(world_.configure(1, "t", {{"retention.ms", "9000000"}}));
    EXPECT_EQ(warnings(), "");
}

TEST_F(TopicUpdaterTest, ContradictingPoliciesNeitherCompactNorDelete) {
    start_old_cluster();
    add_partition("t", {{"cleanup.policy", "compact"}});
    add_partition("t/1", {});
    upgrade();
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

    upgrade();
    expect_reported("walrus.leader.rotation", "off");
    expect_reported("walrus.ack.quorum", "2");
    EXPECT_EQ(cluster::leader_rotation(partition("own")->config),
              cluster::LeaderRotation::kReplicas);
}

TEST_F(TopicUpdaterTest, OrphansStayHiddenUntilTheTopicGrowsOverThem) {
    start_old_cluster();
    add_partition("t", {});
    add_partition("t/3", {});
    const cluster::TopicId orphan = world_.state().find_topic("t/3")->id;
    upgrade();
    EXPECT_THAT(warnings(), ::testing::HasSubstr("add-partitions t --partitions 4"));
    ASSERT_TRUE(world_.change(1, "t", {.partitions = 3}));
    EXPECT_EQ(world_.visible(1), 3);
    ASSERT_TRUE(world_.change(1, "t", {.partitions = 4}));
    EXPECT_EQ(world_.visible(1), 4);
    EXPECT_EQ(world_.state().find_topic("t/3")->id, orphan);
    EXPECT_EQ(warnings(), "");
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
