#include "harness/scenario/scenario_steps.h"

#include <gmock/gmock.h>

namespace walrus::harness {
namespace {

constexpr const char* kStepsHead = "name = 's'\nsystem = [{ name = 'a', driver = 'd' }]\n";

TEST(ScenarioSteps, TheTimesBetweenTheRemainingStepsStay) {
    const auto steps = ScenarioSteps::parse(std::string(kStepsHead) + R"(fault = [
        { kind = "pause", duration = "4s" }, { kind = "kill", duration = "1s" },
        { kind = "pause", duration = "2s", settle = "1s" }, { kind = "term" },
        { kind = "kill", at = "20s" }])",
                                            "s.toml");
    ASSERT_TRUE(steps) << steps.error().message;
    const auto shrunk = parse_resilience(steps->text_with({1, 3, 4}), "s.toml");
    ASSERT_TRUE(shrunk) << shrunk.error().message;
    ASSERT_EQ(shrunk->faults.size(), 3U);
    EXPECT_EQ(shrunk->faults[0].settle_ns, 3'000'000'000U);
    EXPECT_EQ(shrunk->faults[1].at_ns, 0U);
    EXPECT_EQ(shrunk->faults[2].at_ns, 16'000'000'000U);
}

TEST(ScenarioSteps, RepetitionsAndTheOperatorAreRemovedSeparately) {
    const auto steps = ScenarioSteps::parse(
        std::string(kStepsHead) +
            "operator.every = '1s'\nfault = [{ kind = 'kill', times = 5, every = '2s' }]",
        "s.toml");
    ASSERT_TRUE(steps) << steps.error().message;
    ASSERT_EQ(steps->parts().size(), 3U);
    const auto shrunk = parse_resilience(steps->text_with({0}), "s.toml");
    ASSERT_TRUE(shrunk) << shrunk.error().message;
    EXPECT_EQ(due_faults(*shrunk).size(), 1U);
    EXPECT_FALSE(shrunk->load.operator_plan.is_active());
}

TEST(ScenarioSteps, AStepLosesItsDuringAloneOrWithTheStepThatItNames) {
    const auto steps = ScenarioSteps::parse(std::string(kStepsHead) + R"(fault = [
        { kind = "kill", during = "burst", at = "100ms" }, { kind = "term" },
        { kind = "load-burst", name = "burst", duration = "2s" }])",
                                            "s.toml");
    ASSERT_TRUE(steps) << steps.error().message;
    ASSERT_EQ(steps->parts().size(), 4U);
    for (const std::vector<std::size_t>& kept : {std::vector<std::size_t>{0, 1, 3}, {0, 1, 2}}) {
        const auto shrunk = parse_resilience(steps->text_with(kept), "s.toml");
        ASSERT_TRUE(shrunk) << shrunk.error().message;
        EXPECT_EQ(shrunk->faults.back().kind, FaultKind::kKill);
        EXPECT_FALSE(shrunk->faults.back().is_timed());
    }
    EXPECT_THAT(steps->text_with({0, 2, 3}), ::testing::HasSubstr("during"));
}

}  // namespace
}  // namespace walrus::harness
