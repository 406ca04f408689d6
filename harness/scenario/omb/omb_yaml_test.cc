#include "harness/scenario/omb_yaml.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "harness/scenario/scenario.h"

namespace walrus::harness {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

constexpr const char* kWorkload = R"(name: 2 topics / 4 partitions / 1kb
topics: 2
partitionsPerTopic: 4
keyDistributor: "KEY_ROUND_ROBIN"
messageSize: 1024
payloadFile: "payload/payload-1Kb.data"
subscriptionsPerTopic: 3
consumerPerSubscription: 1
producersPerTopic: 5
producerRate: 50000
consumerBacklogSizeGB: 0
testDurationMinutes: 5
)";

// kWorkload with one piece replaced.
std::string edited_workload(const std::string& from, const std::string& to) {
    std::string text = kWorkload;
    text.replace(text.find(from), from.size(), to);
    return text;
}

Row row_of(const std::string& text, const std::vector<Override>& overrides = {}) {
    const auto omb =
        read_omb_workload(text, "dir/two-topics.yaml", *choose_omb_target({}, overrides));
    EXPECT_TRUE(omb) << omb.error().message;
    const auto scenario = parse_scenario(omb->toml, "dir/two-topics.yaml");
    EXPECT_TRUE(scenario) << scenario.error().message << "\n" << omb->toml;
    EXPECT_EQ(scenario->name, "two-topics");
    EXPECT_EQ(scenario->rows.size(), 1u);
    return scenario->rows.front();
}

std::string workload_problems_of(const std::string& text) {
    const auto omb = read_omb_workload(text, "x.yaml", *choose_omb_target({}, {}));
    return omb ? "none" : omb.error().message;
}

TEST(OmbYaml, ARateWithConsumersIsATailRow) {
    const Row row = row_of(kWorkload);
    EXPECT_EQ(row.name, "2 topics / 4 partitions / 1kb");
    EXPECT_EQ(row.measure, Measure::kTail);
    EXPECT_EQ(row.durability, Durability::kDisk);
    const Workload& workload = row.workload;
    EXPECT_EQ(workload.load, Load::kOpen);
    EXPECT_EQ(workload.rate_per_s, 50'000u);
    EXPECT_EQ(workload.topics, 2u);
    EXPECT_EQ(workload.stream.partitions, 4u);
    EXPECT_EQ(producer_count(workload), 10u);
    EXPECT_EQ(group_count(workload), 6u);
    EXPECT_EQ(workload.stream.key_distribution, KeyDistribution::kRoundRobin);
    EXPECT_EQ(workload.payload_bytes, 1'024u);
    EXPECT_EQ(workload.duration_ns, 300'000'000'000u);
    EXPECT_EQ(workload.warmup_ns, 60'000'000'000u);  // That benchmark's default.
}

TEST(OmbYaml, WithoutARateTheHighestOneIsSearched) {
    const Row row = row_of(edited_workload("producerRate: 50000", "producerRate: 0"));
    EXPECT_EQ(row.measure, Measure::kMaxRate);
    EXPECT_GT(row.p99_ns, 0u);
    EXPECT_EQ(row.workload.readers, 3u);
}

TEST(OmbYaml, ARateOfTenMillionMeansTheMaximum) {
    const Row row = row_of(edited_workload("producerRate: 50000", "producerRate: 10000000"));
    EXPECT_EQ(row.workload.load, Load::kWindow);
    EXPECT_EQ(row.workload.rate_per_s, 0u);
}

TEST(OmbYaml, RandomizedPayloadsKeepTheirRatioAndPool) {
    const Row row = row_of(std::string(kWorkload) +
                           "useRandomizedPayloads: true\nrandomBytesRatio: 0.25\n"
                           "randomizedPayloadPoolSize: 7\n");
    EXPECT_EQ(row.workload.stream.compressible_percent, 75u);
    EXPECT_EQ(row.workload.stream.payload_pool, 7u);
}

TEST(OmbYaml, AnEmbeddedEngineRunsPartitionsAsLogsUnderItsOwnName) {
    const Row row = row_of(kWorkload, {"system.0.driver=rocksdb"});
    EXPECT_FALSE(row.workload.stream.enabled());
    EXPECT_EQ(row.workload.topics, 8u);
    EXPECT_THAT(row.systems, testing::ElementsAre("rocksdb"));
}

TEST(OmbYaml, ABacklogIsDrainedUnderLoad) {
    const Row row = row_of(edited_workload("consumerBacklogSizeGB: 0", "consumerBacklogSizeGB: 6"));
    EXPECT_EQ(row.measure, Measure::kDrain);
    EXPECT_TRUE(row.workload.under_load);
    EXPECT_EQ(row.workload.max_bytes, std::uint64_t{2} << 30);  // Per subscription.
}

TEST(OmbYaml, WithoutConsumersItIsAnAppendRow) {
    EXPECT_EQ(
        row_of(edited_workload("subscriptionsPerTopic: 3", "subscriptionsPerTopic: 0")).measure,
        Measure::kAppend);
}

TEST(OmbYaml, WhatIsDoneInAnotherWayIsSaid) {
    const auto omb = read_omb_workload(kWorkload, "x.yaml", *choose_omb_target({}, {}));
    ASSERT_TRUE(omb);
    EXPECT_THAT(omb->notes, Contains(HasSubstr("payload-1Kb.data was not found")));
}

// --- what is refused ---

TEST(OmbYamlErrors, UnknownKeysHaveTheirLineAndASuggestion) {
    EXPECT_EQ(workload_problems_of(edited_workload("producerRate", "producersRate")),
              "x.yaml:10: unknown key \"producersRate\" (did you mean "
              "\"producerRate\"?)\nx.yaml:1: producerRate: is required");
}

TEST(OmbYamlErrors, ValuesThatCannotBeHaveTheirLine) {
    EXPECT_THAT(workload_problems_of(edited_workload("messageSize: 1024", "messageSize: 0")),
                HasSubstr("x.yaml:5: messageSize: 0 is not between 1 and"));
    EXPECT_THAT(workload_problems_of(edited_workload("topics: 2", "topics: many")),
                HasSubstr("x.yaml:2: topics: must be a whole number"));
    EXPECT_THAT(
        workload_problems_of(edited_workload("testDurationMinutes: 5", "testDurationMinutes: -1")),
        HasSubstr("-1 is not between 1 and"));
    EXPECT_THAT(workload_problems_of(edited_workload("topics: 2", "topics: [1, 2]")),
                HasSubstr("x.yaml:2: topics: must be a whole number"));
}

TEST(OmbYamlErrors, WhatIsNoYamlHasItsLine) {
    EXPECT_THAT(workload_problems_of("name: x\ntopics: [1, 2\n"), HasSubstr("x.yaml:"));
    EXPECT_THAT(workload_problems_of("just text"), HasSubstr("x.yaml:1: must be a table"));
    EXPECT_THAT(workload_problems_of(""), HasSubstr("x.yaml:1: must be a table"));
    EXPECT_THAT(workload_problems_of("? [a, b]\n: c\n"), HasSubstr("unknown key"));
}

TEST(OmbYamlErrors, ABacklogNeedsSomebodyToDrainIt) {
    std::string text = edited_workload("consumerBacklogSizeGB: 0", "consumerBacklogSizeGB: 1");
    text.replace(text.find("subscriptionsPerTopic: 3"), 24, "subscriptionsPerTopic: 0");
    EXPECT_THAT(workload_problems_of(text), HasSubstr("needs subscriptionsPerTopic"));
}

}  // namespace
}  // namespace walrus::harness
