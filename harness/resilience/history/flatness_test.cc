#include "harness/resilience/history/flatness.h"

#include <gtest/gtest.h>

#include <functional>

#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kSyntheticPoints = 720;
constexpr std::uint64_t kSyntheticQuarter = kSyntheticPoints / 4;

// Measures a series that has one point at each multiple of `step`, with a tolerance of 5 %.
Growth growth_of_shape(const std::function<std::uint64_t(std::uint64_t)>& shape,
                       std::uint64_t step = 1, std::uint64_t resolution = 0) {
    std::vector<CurvePoint> points;
    for (std::uint64_t t = 0; t < kSyntheticPoints; t += step) points.push_back({t, shape(t)});
    return measure_growth(points, {0, kSyntheticPoints}, {.percent = 5, .resolution = resolution});
}

TEST(Flatness, ASteadyLeakGrows) {
    const Growth growth = growth_of_shape([](std::uint64_t t) { return 1'000 + t; });
    EXPECT_TRUE(growth.exceeds_allowance());
    EXPECT_EQ(growth.median_before, 1'450U);
    EXPECT_EQ(growth.median_after, 1'630U);
    EXPECT_EQ(growth.rise, 180);
    EXPECT_EQ(growth.allowed, 72);
}

TEST(Flatness, GrowthThatEndsInTheFirstHalfIsFlat) {
    const Growth growth =
        growth_of_shape([](std::uint64_t t) { return 10 * std::min(t, kSyntheticPoints / 2); });
    EXPECT_TRUE(growth.is_measured);
    EXPECT_FALSE(growth.exceeds_allowance());
}

TEST(Flatness, ALeakThatBeginsLateGrows) {
    const auto shape = [](std::uint64_t t) {
        return 1'000 + 2 * (t - std::min<std::uint64_t>(t, 540));
    };
    EXPECT_TRUE(growth_of_shape(shape).exceeds_allowance());
}

TEST(Flatness, AFallingCurveIsFlat) {
    EXPECT_FALSE(growth_of_shape([](std::uint64_t t) { return 2'000 - t; }).exceeds_allowance());
}

TEST(Flatness, SawtoothAndSquareWavesUpToAQuarterLongAreFlatInEveryPhase) {
    for (std::uint64_t period = 4; period <= kSyntheticQuarter; period += 11) {
        for (std::uint64_t phase = 0; phase < period; phase += 3) {
            const auto saw = [&](std::uint64_t t) { return (t + phase) % period * 1'000 / period; };
            const auto square = [&](std::uint64_t t) { return saw(t) < 500 ? 100U : 900U; };
            ASSERT_FALSE(growth_of_shape(saw).exceeds_allowance()) << period << " " << phase;
            ASSERT_FALSE(growth_of_shape(square).exceeds_allowance()) << period << " " << phase;
        }
    }
}

TEST(Flatness, ALeakUnderASawtoothGrows) {
    EXPECT_TRUE(growth_of_shape([](std::uint64_t t) {
                    return 1'000 + t % 30 * 10 + t;
                }).exceeds_allowance());
}

TEST(Flatness, ASawtoothWhosePeaksRiseGrows) {
    EXPECT_TRUE(growth_of_shape([](std::uint64_t t) {
                    return 1'000 + t % 30 * t * t * t / 10'000'000;
                }).exceeds_allowance());
}

TEST(Flatness, NoiseAndSpikesAreFlatAndDoNotHideALeak) {
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
        SeededRandom random(seed);
        const auto noise = [&](std::uint64_t /*t*/) {
            return 1'000 + random.below(600) + (random.below(50) == 0 ? 100'000 : 0);
        };
        const auto leak = [&](std::uint64_t t) { return noise(t) + 4 * t; };
        ASSERT_FALSE(growth_of_shape(noise).exceeds_allowance()) << "seed " << seed;
        ASSERT_TRUE(growth_of_shape(leak).exceeds_allowance()) << "seed " << seed;
    }
}

TEST(Flatness, GrowthWithinTheToleranceOrTheResolutionIsFlat) {
    EXPECT_FALSE(growth_of_shape([](std::uint64_t t) { return 4'000 + t; }).exceeds_allowance());
    EXPECT_FALSE(growth_of_shape([](std::uint64_t t) { return t; }, 1, 200).exceeds_allowance());
}

TEST(Flatness, NeedsFivePointsInEachQuarter) {
    const auto shape = [](std::uint64_t t) { return t; };
    EXPECT_TRUE(growth_of_shape(shape, kSyntheticQuarter / 5).exceeds_allowance());
    EXPECT_FALSE(growth_of_shape(shape, kSyntheticQuarter / 4).is_measured);
}

}  // namespace
}  // namespace walrus::harness
