#include "harness/gate/thresholds.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

ThresholdTarget named_row(const std::string& name) {
    return {.names = {name}};
}

ThresholdTarget tail_of(const std::string& name) {
    return {.names = {name + " p99", name}, .is_tail = true};
}

TEST(ThresholdsTest, TheLastMatchingPatternWins) {
    const auto bars = Thresholds::parse({"BM_*=10%", "7%", "BM_Parse/size=8=2%"}, {}, {});
    ASSERT_TRUE(bars);
    EXPECT_DOUBLE_EQ(bars->of_row(named_row("other")), 0.07);
    EXPECT_DOUBLE_EQ(bars->of_row(named_row("BM_Sort")), 0.10);
    EXPECT_DOUBLE_EQ(bars->of_row(named_row("BM_Parse/size=8")), 0.02);
    EXPECT_DOUBLE_EQ(bars->of_cost(named_row("engine: instructions"), 0.02), 0.02);
}

TEST(ThresholdsTest, APatternMatchesTheIdOrTheExactName) {
    const auto bars = Thresholds::parse({}, {}, {"test_sort[10]", "engine-disk-*"});
    ASSERT_TRUE(bars);
    EXPECT_TRUE(bars->is_excluded(named_row("test_sort[10]")));
    EXPECT_TRUE(bars->is_excluded(tail_of("test_sort[10]")));
    EXPECT_TRUE(bars->is_excluded(named_row("engine, disk, 1 writer")));
    EXPECT_FALSE(bars->is_excluded(named_row("test_sort[100]")));
    EXPECT_FALSE(bars->is_excluded(named_row("test_sort1")));
}

TEST(ThresholdsTest, TheThresholdOfABenchmarkOnlyRaisesThatOfItsTail) {
    const auto bars = Thresholds::parse({"tight=2%", "wide=40%"}, {"own=15%"}, {});
    ASSERT_TRUE(bars);
    EXPECT_DOUBLE_EQ(bars->of_row(tail_of("tight")), 0.25);
    EXPECT_DOUBLE_EQ(bars->of_row(tail_of("wide")), 0.40);
    EXPECT_DOUBLE_EQ(bars->of_row(tail_of("own")), 0.15);
    EXPECT_DOUBLE_EQ(bars->of_row(named_row("own")), 0.05);
}

TEST(ThresholdsTest, APatternWithoutEffectIsReported) {
    const auto bars = Thresholds::parse({"prase=2%", "*p99=10%", "parse=9%"}, {"sort=9%"}, {"x*"});
    ASSERT_TRUE(bars);
    EXPECT_THAT(bars->unused_patterns({named_row("parse"), tail_of("parse"), named_row("sort")}),
                ElementsAre(HasSubstr("the closest name is \"parse\""),
                            HasSubstr("pass it to --tail-bar"), HasSubstr("pass it to --bar"),
                            HasSubstr("--exclude: the pattern \"x*\" matches no benchmark")));
}

TEST(ThresholdsTest, AMalformedValueIsRejected) {
    for (const char* value : {"", "parse", "parse=", "=5%", "parse=100%", "0"})
        EXPECT_FALSE(Thresholds::parse({value}, {}, {})) << value;
    EXPECT_FALSE(Thresholds::parse({}, {}, {""}));
}

}  // namespace
}  // namespace walrus::harness
