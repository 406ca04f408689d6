#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "harness/scenario/resilience.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

Result<ResilienceScenario> parse_with_keys(const std::string& keys) {
    return parse_resilience("name = 'n'\nkind = 'resilience'\n" + keys +
                                "\n[[system]]\nname = 's'\ndriver = 'walrusd'\n",
                            "s.toml");
}

std::string problem_with_keys(const std::string& keys) {
    const auto scenario = parse_with_keys(keys);
    return scenario ? "" : scenario.error().message;
}

TEST(AgeingKeys, AreOffByDefault) {
    const auto scenario = parse_with_keys("");
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_EQ(scenario->sample_every_ns, 0U);
    EXPECT_FALSE(scenario->load.needs_streams());
}

TEST(AgeingKeys, AreRead) {
    const auto scenario = parse_with_keys(R"(sample_every = "2s"
load = { retention = "1m" }
churn = { group_every = "3s", transactional_id_every = "1s", topic_every = "9s", records = 7 }
fault = [{ kind = "term", target = "all", in_turn = true, await_may_stop = true }]
check = { flat = ["disk", "latency-p99"], size_tolerance_percent = 8 })");
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_EQ(scenario->sample_every_ns, 2'000'000'000U);
    EXPECT_EQ(scenario->load.retention_ns, 60'000'000'000U);
    EXPECT_EQ(scenario->load.churn.group_every_ns, 3'000'000'000U);
    EXPECT_EQ(scenario->load.churn.topic_every_ns, 9'000'000'000U);
    EXPECT_EQ(scenario->load.churn.records, 7U);
    EXPECT_EQ(scenario->load.churn.writers(), 1U);
    EXPECT_TRUE(scenario->faults.at(0).await_may_stop);
    EXPECT_THAT(scenario->check.flat, ElementsAre("disk", "latency-p99"));
    EXPECT_EQ(scenario->check.size_tolerance_percent, 8U);
}

TEST(AgeingKeys, ThatCannotWorkAreRejected) {
    EXPECT_THAT(problem_with_keys("check = { flat = ['disk'] }"), HasSubstr("set sample_every"));
    EXPECT_THAT(problem_with_keys("sample_every = '1s'\ncheck = { flat = ['memroy'] }"),
                HasSubstr("did you mean \"memory\""));
    EXPECT_THAT(problem_with_keys("sample_every = '1ms'"), HasSubstr("at least 100ms"));
    EXPECT_THAT(problem_with_keys("load = { retention = '1s' }"), HasSubstr("at least 5s"));
    EXPECT_THAT(problem_with_keys("churn = { groups = 1 }"), HasSubstr("groups"));
    EXPECT_THAT(
        problem_with_keys("fault = [{ kind = 'term', target = 'all', await_may_stop = true }]"),
        HasSubstr("set in_turn = true"));
}

}  // namespace
}  // namespace walrus::harness
