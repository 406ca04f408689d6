#include "harness/stats/change_points.h"

#include <gtest/gtest.h>

#include <cmath>

#include "harness/stats/rank_test.h"
#include "walrus/base/random.h"
#include "walrus/testing/seed.h"

namespace walrus::harness {
namespace {

// `level`, evenly scattered by up to `noise` either way.
void add_points(std::vector<double>& values, std::size_t count, double level, double noise,
                Random& random) {
    for (std::size_t i = 0; i < count; ++i) {
        const double share = static_cast<double>(random.below(2001)) / 1000 - 1;
        values.push_back(level * (1 + noise * share));
    }
}

// The search is a statistical test, so it reports a change in pure noise at a small rate.  A test
// that expects one exact result therefore uses fixed noise.
constexpr std::uint64_t kFixedSeed = 1;

TEST(ChangePoints, AStepIsFoundWhereItIsWithBothLevels) {
    SeededRandom random(kFixedSeed);
    std::vector<double> values;
    add_points(values, 12, 100, 0.03, random);
    add_points(values, 8, 80, 0.03, random);
    const auto changes = find_changes(values);
    ASSERT_EQ(changes.size(), 1u);
    EXPECT_EQ(changes[0].first, 12u);
    EXPECT_NEAR(changes[0].share(), -0.2, 0.05);
}

TEST(ChangePoints, ALossThatIsMendedIsTwoChanges) {
    SeededRandom random(kFixedSeed);
    std::vector<double> values;
    add_points(values, 12, 100, 0.03, random);
    add_points(values, 12, 70, 0.03, random);
    add_points(values, 12, 100, 0.03, random);
    const auto changes = find_changes(values);
    ASSERT_EQ(changes.size(), 2u);
    EXPECT_EQ(changes[0].first, 12u);
    EXPECT_EQ(changes[1].first, 24u);
}

// Of rows without a change fewer than one in twenty shows one.  Of 400 that is 20; 40 would be more
// than four standard deviations further.
TEST(ChangePoints, NoiseIsNoChange) {
    SeededRandom random(testing::test_seed());
    int found = 0;
    for (int row = 0; row < 400; ++row) {
        std::vector<double> values;
        add_points(values, 20, 100, 0.3, random);
        found += find_changes(values).empty() ? 0 : 1;
    }
    EXPECT_LT(found, 40);
}

TEST(ChangePoints, OneOutlierIsNoChange) {
    std::vector<double> values(20, 100);
    for (std::size_t i = 0; i < values.size(); ++i) values[i] += static_cast<double>(i % 3);
    values[9] = 10;
    EXPECT_TRUE(find_changes(values).empty());
    values.back() = 10;
    EXPECT_TRUE(find_changes(values).empty());
}

TEST(ChangePoints, WhatIsTooSmallToMatterIsNotMarked) {
    std::vector<double> values(10, 100);
    values.insert(values.end(), 10, 98);
    EXPECT_TRUE(find_changes(values).empty());
    EXPECT_EQ(find_changes(values, {.least_effect = 0.01}).size(), 1u);
}

TEST(ChangePoints, TheLatestStepOfALongHistoryIsFound) {
    for (const bool misleads_rank_test : {false, true}) {
        SeededRandom random(kFixedSeed);
        std::vector<double> values;
        add_points(values, 196, 100, 0.05, random);
        add_points(values, 4, misleads_rank_test ? 94 : 100, 0.005, random);
        add_points(values, 8, 75, 0.05, random);
        const auto p_at = [&](std::ptrdiff_t split) {
            return mann_whitney_p(std::vector(values.begin(), values.begin() + split),
                                  std::vector(values.begin() + split, values.end()));
        };
        // If the four points before the step are the lowest so far, the rank test splits too early.
        if (misleads_rank_test) {
            for (const std::ptrdiff_t later : {197, 198, 199, 200})
                ASSERT_LT(p_at(196), p_at(later));
        }
        const auto changes = find_changes(values);
        ASSERT_FALSE(changes.empty()) << misleads_rank_test;
        EXPECT_EQ(changes.back().first, 200u) << misleads_rank_test;
    }
}

TEST(ChangePoints, AFewPointsProveNothing) {
    EXPECT_TRUE(find_changes({}).empty());
    EXPECT_TRUE(find_changes({1}).empty());
    EXPECT_TRUE(find_changes({100, 100, 100, 10, 10, 10}).empty());
}

}  // namespace
}  // namespace walrus::harness
