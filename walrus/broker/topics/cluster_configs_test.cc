#include "walrus/broker/topics/cluster_configs.h"

#include <gtest/gtest.h>

#include <map>

namespace walrus::broker {
namespace {

using Entries = std::vector<ConfigEntry>;

constexpr std::uint64_t kBatchBytes = 1'048'588;

ClusterConfigs configs(const Entries& changed = {}) {
    return ClusterConfigs::make({kBatchBytes, 4 * kBatchBytes}, changed).value();
}

std::map<std::string, std::string> described(const ClusterConfigs& configs,
                                             const cluster::TopicConfig& config) {
    std::map<std::string, std::string> values;
    for (const ConfigEntry& entry : configs.describe(config)) values[entry.name] = entry.value;
    return values;
}

TEST(ClusterConfigs, ATopicThatSaysNothingHasThreeCopiesOfWhichTwoMakeABatchDurable) {
    const cluster::TopicConfig config = configs().of_new_topic(0, 5, {}).value();
    EXPECT_EQ(config.replication_factor, 3u);
    EXPECT_EQ(config.ack_quorum, 2u);
    EXPECT_EQ(config.min_ack, 2u);
    EXPECT_EQ(config.durability, cluster::Durability::kDisk);
    EXPECT_EQ(config.retention.max_age_ms, 604'800'000u);
}

TEST(ClusterConfigs, ASmallClusterHasAsManyCopiesAsNodes) {
    EXPECT_EQ(configs().of_new_topic(0, 1, {})->replication_factor, 1u);
    EXPECT_EQ(configs().of_new_topic(0, 1, {})->ack_quorum, 1u);
    EXPECT_EQ(configs().of_new_topic(0, 2, {})->ack_quorum, 2u);
}

TEST(ClusterConfigs, MoreCopiesThanNodesAreRefused) {
    const auto refused = configs().of_new_topic(4, 3, {});
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::kInvalidArgument);
    EXPECT_NE(refused.error().message.find("has 3 brokers"), std::string::npos);
}

TEST(ClusterConfigs, EveryNameSetsWhatItSays) {
    const cluster::TopicConfig config = configs()
                                            .of_new_topic(3, 3,
                                                          {{"retention.bytes", "1000"},
                                                           {"retention.ms", "-1"},
                                                           {"walrus.retention.records", "7"},
                                                           {"walrus.reclaim.read", "true"},
                                                           {"segment.bytes", "4096"},
                                                           {"segment.ms", "60000"},
                                                           {"walrus.segment.records", "100"},
                                                           {"walrus.durability", "process"}})
                                            .value();
    EXPECT_EQ(config.retention, (cluster::Retention{0, 1000, 7, true}));
    EXPECT_EQ(config.limits, (cluster::SegmentLimits{100, 4096, 60'000}));
    EXPECT_EQ(config.durability, cluster::Durability::kProcess);
}

TEST(ClusterConfigs, WhatIsDescribedMakesTheSameTopic) {
    const ClusterConfigs all = configs({{"walrus.durability", "os-interval"}});
    const cluster::TopicConfig config = all.of_new_topic(5, 5,
                                                         {{"min.insync.replicas", "1"},
                                                          {"walrus.ack.quorum", "4"},
                                                          {"retention.ms", "5"},
                                                          {"walrus.segment.records", "9"}})
                                            .value();
    Entries entries;
    for (ConfigEntry entry : all.describe(config)) {
        entry.is_default = false;
        entries.push_back(entry);
    }
    cluster::TopicConfig again = all.of_new_topic(5, 5, entries).value();
    EXPECT_EQ(again.settings.size(), entries.size());
    EXPECT_EQ(again.max_message_bytes, kBatchBytes);
    EXPECT_EQ(again.limits.max_age_ms, 604'800'000U);
    again.limits.max_age_ms = config.limits.max_age_ms;
    again.settings = config.settings;
    again.max_message_bytes = config.max_message_bytes;
    EXPECT_EQ(again, config);
}

TEST(ClusterConfigs, DefaultsAreToldApartFromWhatWasSet) {
    const ClusterConfigs all = configs();
    const auto config = all.of_new_topic(3, 3, {{"retention.ms", "5"}});
    for (const ConfigEntry& entry : all.describe(*config))
        EXPECT_EQ(entry.is_default, entry.name != "retention.ms") << entry.name;
    const auto same = all.of_new_topic(3, 3, {{"retention.ms", "604800000"}});
    for (const ConfigEntry& entry : all.describe(*same))
        EXPECT_EQ(entry.is_default, entry.name != "retention.ms") << entry.name;
}

TEST(ClusterConfigs, MinInsyncReplicasRaisesTheQuorumAndNeverLowersItBelowAMajority) {
    EXPECT_EQ(configs().of_new_topic(3, 3, {{"min.insync.replicas", "3"}})->ack_quorum, 3u);
    const auto low = configs().of_new_topic(3, 3, {{"min.insync.replicas", "1"}});
    EXPECT_EQ(low->ack_quorum, 2u) << "while two nodes live, both have what was acknowledged";
    EXPECT_EQ(low->min_ack, 1u) << "the last node goes on alone";
}

TEST(ClusterConfigs, AnExplicitValueThatTheClusterCannotHonourIsRejected) {
    const Entries two = {{"min.insync.replicas", "2"}};
    EXPECT_FALSE(configs().of_new_topic(1, 3, two));
    EXPECT_FALSE(configs().of_new_topic(0, 1, two));
    EXPECT_FALSE(configs(two).of_new_topic(0, 1, {}));
    EXPECT_FALSE(configs(two).of_new_topic(3, 3, {{"walrus.ack.quorum", "1"}}));
    EXPECT_FALSE(configs({{"default.replication.factor", "3"}}).of_new_topic(0, 2, {}));
    EXPECT_FALSE(ClusterConfigs::make({}, {two[0], {"walrus.ack.quorum", "1"}}));
}

TEST(ClusterConfigs, ARequestedFactorBelowTheDefaultMinimumReportsTheMinimumInForce) {
    const ClusterConfigs all = configs({{"min.insync.replicas", "2"}});
    EXPECT_EQ(described(all, all.of_new_topic(1, 3, {}).value())["min.insync.replicas"], "1");
}

TEST(ClusterConfigs, TheDefaultsOfTheCreatingBrokerAreNoOverrides) {
    const ClusterConfigs creator =
        configs({{"remote.storage.enable", "true"}, {"walrus.durability", "process"}});
    const ClusterConfigs other = configs();
    const auto config = other.changed(creator.of_new_topic(0, 3, {}).value(),
                                      {{"remote.storage.enable", "", true}});
    for (const ConfigEntry& entry : other.describe(*config))
        EXPECT_TRUE(entry.is_default) << entry.name;
    EXPECT_EQ(described(other, *config)["remote.storage.enable"], "true");
    EXPECT_EQ(described(other, *config)["walrus.durability"], "process");
}

TEST(ClusterConfigs, AnImpossibleQuorumIsRefusedWithItsNumbers) {
    const auto refused = configs().of_new_topic(3, 3, {{"walrus.ack.quorum", "4"}});
    ASSERT_FALSE(refused);
    EXPECT_NE(refused.error().message.find("replication factor 3"), std::string::npos);
}

TEST(ClusterConfigs, MoreCopiesMeanALargerQuorumUnlessItWasSaid) {
    const ClusterConfigs all = configs({{"default.replication.factor", "2"}});
    const auto lone = all.of_new_topic(1, 1, {});
    EXPECT_EQ(lone->replication_factor, 1u);
    const auto grown = all.changed(*lone, {{"walrus.replication.factor", "3"}});
    EXPECT_EQ(grown->replication_factor, 3u);
    EXPECT_EQ(grown->ack_quorum, 2u);
    EXPECT_EQ(grown->min_ack, 2u);
    EXPECT_FALSE(described(all, *grown).contains("walrus.replication.factor"));
    const auto back = all.changed(*grown, {{"walrus.replication.factor", "1"}});
    EXPECT_EQ(back->ack_quorum, 1u);
    EXPECT_EQ(back->min_ack, 1u);

    const auto careful = all.of_adopted_topic({{"min.insync.replicas", "3"}});
    EXPECT_EQ(described(all, *careful)["min.insync.replicas"], "1");
    EXPECT_EQ(all.changed(*careful, {{"walrus.replication.factor", "3"}})->ack_quorum, 3u);
    EXPECT_FALSE(all.changed(*lone, {{"walrus.replication.factor", "17"}}));
    EXPECT_FALSE(all.of_new_topic(2, 3, {{"walrus.replication.factor", "3"}}));
}

TEST(ClusterConfigs, AChangeKeepsTheRest) {
    const ClusterConfigs all = configs();
    const auto before = all.of_new_topic(3, 3, {{"retention.ms", "5"}, {"segment.bytes", "6"}});
    const auto after = all.changed(*before, {{"retention.ms", "", true}, {"segment.ms", "7"}});
    EXPECT_EQ(after->retention.max_age_ms, 604'800'000u) << "back to the default";
    EXPECT_EQ(after->limits.max_bytes, 6u);
    EXPECT_EQ(after->limits.max_age_ms, 7u);
    EXPECT_EQ(all.changed(*before, {{"min.insync.replicas", "3"}})->ack_quorum, 3u);
}

TEST(ClusterConfigs, RetentionIsForTopicsWhosePolicyDeletes) {
    const ClusterConfigs all = configs();
    const auto config =
        all.of_new_topic(1, 1, {{"cleanup.policy", "compact"}, {"retention.ms", "5"}});
    EXPECT_EQ(config->retention, cluster::Retention{});
    EXPECT_EQ(described(all, *config)["retention.ms"], "5") << "as it was set";
    const auto still = all.changed(*config, {{"retention.bytes", "7"}});
    EXPECT_EQ(still->retention, cluster::Retention{});
    const auto both = all.changed(*still, {{"cleanup.policy", "compact,delete"}});
    EXPECT_EQ(both->retention.max_age_ms, 5u);
    EXPECT_EQ(both->retention.max_bytes, 7u);
    const auto usual = all.changed(*all.of_new_topic(1, 1, {{"cleanup.policy", "compact"}}),
                                   {{"cleanup.policy", "", true}});
    EXPECT_EQ(usual->retention.max_age_ms, 604'800'000u);
}

TEST(ClusterConfigs, ACompactDefaultPolicyDoesNotRemoveTheDefaultRetention) {
    const ClusterConfigs all = configs({{"cleanup.policy", "compact"}});
    EXPECT_EQ(all.of_new_topic(1, 1, {})->retention, cluster::Retention{});
    EXPECT_EQ(all.of_new_topic(1, 1, {{"cleanup.policy", "delete"}})->retention.max_age_ms,
              604'800'000U);
}

TEST(ClusterConfigs, ATopicOfAnEarlierReleaseHasNoTimestampLimitUnlessItWasSet) {
    const ClusterConfigs all = configs();
    cluster::TopicConfig config = all.of_new_topic(1, 1, {}).value();
    EXPECT_EQ(all.timestamp_limits(config).after_ms, INT64_MAX);
    const auto limited = all.changed(config, {{"message.timestamp.after.max.ms", "5"}});
    EXPECT_EQ(all.timestamp_limits(*limited).after_ms, 5);
    enable_default_timestamp_limit(config);
    EXPECT_EQ(all.timestamp_limits(config).after_ms, 3'600'000);
}

TEST(ClusterConfigs, SegmentMsIsSevenDaysUnlessTheTopicOrTheBrokerSetsIt) {
    const auto segment_ms = [](const ClusterConfigs& all, const Entries& entries) {
        return described(all, all.of_new_topic(1, 1, entries).value())["segment.ms"];
    };
    EXPECT_EQ(segment_ms(configs(), {}), "604800000");
    EXPECT_EQ(segment_ms(configs(), {{"segment.ms", "-1"}}), "-1");
    EXPECT_EQ(segment_ms(configs({{"segment.ms", "-1"}}), {}), "-1");
}

TEST(ClusterConfigs, TheBrokersDefaultsAreThoseOfNewTopics) {
    const ClusterConfigs all = configs({{"walrus.replication.factor", "2"},
                                        {"walrus.segment.records", "10"},
                                        {"min.insync.replicas", "2"}});
    const auto config = all.of_new_topic(0, 5, {});
    EXPECT_EQ(config->replication_factor, 2u);
    EXPECT_EQ(config->limits.max_records, 10u);
    EXPECT_EQ(config->min_ack, 2u);
    EXPECT_EQ(described(all, *config)["walrus.segment.records"], "10");
}

TEST(ClusterConfigs, FlushMeansTheDisk) {
    const ClusterConfigs all = configs({{"walrus.durability", "process"}});
    EXPECT_EQ(all.of_new_topic(1, 1, {})->durability, cluster::Durability::kProcess);
    const auto config = all.of_new_topic(1, 1, {{"flush.messages", "1"}});
    EXPECT_EQ(config->durability, cluster::Durability::kDisk);
    EXPECT_EQ(described(all, *config)["flush.messages"], "1");
    EXPECT_EQ(all.changed(*config, {{"flush.messages", "", true}})->durability,
              cluster::Durability::kProcess);
    EXPECT_EQ(all.changed(*config, {{"walrus.durability", "process"}})->durability,
              cluster::Durability::kProcess)
        << "ours wins";
}

TEST(ClusterConfigs, ATopicHasItsOwnTimeAndItsOwnLimitOfABatch) {
    const ClusterConfigs all = configs();
    const auto config = all.of_new_topic(
        1, 1, {{"message.timestamp.type", "LogAppendTime"}, {"max.message.bytes", "5"}});
    EXPECT_TRUE(config->append_time);
    EXPECT_EQ(config->max_message_bytes, 5u);
    const auto back = all.changed(*config, {{"max.message.bytes", "", true}});
    EXPECT_EQ(described(all, *back)["max.message.bytes"], std::to_string(kBatchBytes));
}

TEST(ClusterConfigs, WhatCannotBeIsRefusedByName) {
    const Entries impossible = {{"cleanup.policy", "keep"},    {"message.timestamp.type", "now"},
                                {"retention.ms", "-2"},        {"retention.ms", "soon"},
                                {"no.such.config", "1"},       {"max.message.bytes", "-5"},
                                {"walrus.durability", "tape"}, {"walrus.segment.records", "0"},
                                {"walrus.ack.quorum", "17"}};
    for (const ConfigEntry& entry : impossible) {
        const auto refused = configs().of_new_topic(1, 1, {entry});
        ASSERT_FALSE(refused) << entry.name;
        EXPECT_EQ(refused.error().code, Errc::kInvalidArgument);
        EXPECT_NE(refused.error().message.find(entry.name), std::string::npos);
    }
    EXPECT_FALSE(
        ClusterConfigs::make({kBatchBytes, kBatchBytes}, {{"walrus.replication.factor", "0"}}));
}

TEST(ClusterConfigs, AnEmptyCleanupPolicyNeitherDeletesNorCompacts) {
    const auto config =
        configs().of_new_topic(1, 1, {{"cleanup.policy", ""}, {"retention.ms", "5"}}).value();
    EXPECT_EQ(config.retention, cluster::Retention());
    EXPECT_FALSE(configs().is_compacted(config));
    EXPECT_EQ(described(configs(), config).at("cleanup.policy"), "");
    EXPECT_FALSE(configs().changed(config, {{"cleanup.policy", ","}}));
}

TEST(ClusterConfigs, ValuesMayBeSpelledAsKafkaAllows) {
    const Entries entries = {{"retention.bytes", "-2"},
                             {"retention.ms", " +05\n"},
                             {"preallocate", "TRUE"},
                             {"message.timestamp.type", "LogAppendTime "},
                             {"cleanup.policy", "delete, compact,delete"},
                             {"leader.replication.throttled.replicas", "0:1, 0:2"}};
    const auto config = configs().of_new_topic(1, 1, entries).value();
    EXPECT_EQ(config, configs().changed(*configs().of_new_topic(1, 1, {}), entries).value());
    EXPECT_EQ(config.retention, cluster::Retention{.max_age_ms = 5});
    EXPECT_TRUE(config.append_time);
    const auto values = described(configs(), config);
    EXPECT_EQ(values.at("retention.bytes"), "-2");
    EXPECT_EQ(values.at("preallocate"), "true");
    EXPECT_EQ(values.at("cleanup.policy"), "delete,compact");
    EXPECT_EQ(values.at("leader.replication.throttled.replicas"), "0:1,0:2");
}

}  // namespace
}  // namespace walrus::broker
