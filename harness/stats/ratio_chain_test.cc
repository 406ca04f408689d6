#include "harness/stats/ratio_chain.h"

#include <gtest/gtest.h>

#include <cmath>
#include <numbers>

#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

// Measures revisions with known levels.  The error of each ratio is estimated from ten pairs.
class ChainSimulation {
public:
    ChainSimulation(std::uint64_t seed, double noise) : random_(seed), noise_(noise) {}

    // Adds revisions, each of which differs from its parent by `step`.
    void add(std::size_t count, double step, bool with_anchor = false) {
        for (std::size_t i = 0; i < count; ++i) {
            levels_.push_back(levels_.back() + step);
            measure(levels_.size() - 2);
            if (with_anchor && levels_.size() > 2) measure(0);
        }
    }
    RatioChain chain() const { return chain_ratios(ratios_); }

private:
    double normal() {
        const auto uniform = [&] {
            return static_cast<double>(random_.below(1 << 30) + 1) / (1 << 30);
        };
        const double radius = std::sqrt(-2 * std::log(uniform()));
        return radius * std::cos(2 * std::numbers::pi * uniform());
    }

    void measure(std::size_t base) {
        double squares = 0;
        for (int i = 0; i < 9; ++i) squares += std::pow(normal(), 2);
        ratios_.push_back({.base = base,
                           .head = levels_.size() - 1,
                           .log_ratio = levels_.back() - levels_[base] + noise_ * normal(),
                           .error = noise_ * std::sqrt(squares / 9)});
    }

    SeededRandom random_;
    const double noise_;
    std::vector<double> levels_ = {0};
    std::vector<MeasuredRatio> ratios_;
};

TEST(RatioChainTest, AHundredUnchangedRevisionsRarelyShowAChange) {
    for (const double noise : {0.003, 0.01, 0.03}) {
        std::size_t changes = 0;
        for (std::uint64_t seed = 0; seed < 100; ++seed) {
            ChainSimulation simulation(seed, noise);
            simulation.add(100, 0, seed % 2 == 0);
            const std::size_t found = simulation.chain().changes.size();
            EXPECT_LE(found, 1u) << "seed " << seed << ", noise " << noise;
            changes += found;
        }
        EXPECT_LE(changes, 5u) << "noise " << noise;
    }
}

TEST(RatioChainTest, AStepIsFoundAtItsRevision) {
    for (std::uint64_t seed = 0; seed < 20; ++seed) {
        ChainSimulation simulation(seed, 0.01);
        simulation.add(30, 0);
        simulation.add(1, -0.1);
        simulation.add(30, 0);
        const RatioChain chain = simulation.chain();
        ASSERT_EQ(chain.changes.size(), 1u) << "seed " << seed;
        EXPECT_EQ(chain.changes[0].from, 30u) << "seed " << seed;
        EXPECT_EQ(chain.changes[0].to, 31u) << "seed " << seed;
        EXPECT_NEAR(chain.changes[0].log_ratio, -0.1, 0.04) << "seed " << seed;
    }
}

TEST(RatioChainTest, TwentySmallLossesAreOneDrift) {
    for (std::uint64_t seed = 0; seed < 20; ++seed) {
        ChainSimulation simulation(seed, 0.003);
        simulation.add(30, 0);
        simulation.add(20, -0.03);
        simulation.add(30, 0);
        const RatioChain chain = simulation.chain();
        ASSERT_EQ(chain.changes.size(), 1u) << "seed " << seed;
        EXPECT_NEAR(static_cast<double>(chain.changes[0].from), 30, 2) << "seed " << seed;
        EXPECT_NEAR(static_cast<double>(chain.changes[0].to), 50, 2) << "seed " << seed;
        EXPECT_NEAR(chain.changes[0].log_ratio, -0.6, 0.06) << "seed " << seed;
    }
}

TEST(RatioChainTest, AnAnchorShowsADriftThatTheChainedErrorsHide) {
    std::size_t found_without_anchor = 0;
    for (std::uint64_t seed = 0; seed < 20; ++seed) {
        ChainSimulation chained(seed, 0.01);
        ChainSimulation anchored(seed, 0.01);
        chained.add(100, -0.001);
        anchored.add(100, -0.001, true);
        found_without_anchor += chained.chain().changes.size();
        const RatioChain chain = anchored.chain();
        ASSERT_FALSE(chain.changes.empty()) << "seed " << seed;
        EXPECT_LT(chain.changes[0].log_ratio, 0) << "seed " << seed;
        EXPECT_NEAR(chain.points.back().level, -0.1, 0.04) << "seed " << seed;
    }
    EXPECT_LE(found_without_anchor, 2u);
}

TEST(RatioChainTest, NoChangeSpansAGap) {
    const RatioChain chain = chain_ratios({{0, 1, -0.04, 0.001}, {5, 6, -0.04, 0.001}});
    ASSERT_EQ(chain.points.size(), 4u);
    EXPECT_TRUE(chain.points[2].follows_gap);
    EXPECT_FALSE(chain.points[3].follows_gap);
    EXPECT_TRUE(chain.changes.empty());
}

TEST(RatioChainTest, ComparisonsWithOneBaseOutsideTheSequenceShowAStep) {
    const RatioChain chain = chain_ratios(
        {{0, 1, -0.2, 0.002}, {0, 2, -0.2, 0.002}, {0, 3, -0.3, 0.002}}, {.first_position = 1});
    ASSERT_EQ(chain.points.size(), 3u);
    ASSERT_EQ(chain.changes.size(), 1u);
    EXPECT_EQ(chain.points[chain.changes[0].to].position, 3u);
    EXPECT_NEAR(chain.changes[0].log_ratio, -0.1, 1e-9);
}

TEST(RatioChainTest, ARepeatedComparisonCountsOnce) {
    const RatioChain chain = chain_ratios({{0, 1, -0.03, 0.001}, {0, 1, -0.03, 0.001}});
    EXPECT_NEAR(chain.points.back().level, -0.03, 1e-9);
    EXPECT_TRUE(chain.changes.empty());
}

}  // namespace
}  // namespace walrus::harness
