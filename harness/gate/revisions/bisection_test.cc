#include "harness/gate/revisions/bisection.h"

#include <gtest/gtest.h>

#include <functional>

#include "harness/gate/session.h"
#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

// Runs the bisection to its end, and returns the number of probes.
std::size_t finish_bisection(Bisection& bisection, const std::function<Probe(std::size_t)>& probe) {
    std::size_t probes = 0;
    for (; const auto next = bisection.next(); ++probes) bisection.record(*next, probe(*next));
    return probes;
}

// Returns what a gate measures if the head's speed is `speed`, and each run varies by up to 3 %.
Change simulate_gate(double speed, double threshold, Random& random) {
    const auto noise = [&] { return 0.97 + static_cast<double>(random.below(6000)) / 1e5; };
    Session session({threshold}, default_session_rules(), random.next(), 0);
    while (const auto pair = session.next(0)) {
        const double base = noise();
        session.add(*pair, base, speed * noise(), 0);
    }
    return session.outcome(0).change;
}

// With the comparison of the whole range and the confirmation, that makes eight comparisons.
TEST(BisectionTest, SixNoisyProbesFindAStepOfTenPercentAmong64Commits) {
    for (std::size_t culprit = 1; culprit <= 64; ++culprit) {
        SCOPED_TRACE(::testing::Message() << "seed and culprit " << culprit);
        SeededRandom random(culprit);
        const double total = simulate_gate(1 / 1.1, 0.05, random).value;
        Bisection bisection(64);
        const std::size_t probes = finish_bisection(bisection, [&](std::size_t commit) {
            const double speed = commit >= culprit ? 1 / 1.1 : 1;
            return judge_probe(simulate_gate(speed, half_loss(total), random), total);
        });
        EXPECT_EQ(probes, 6u);
        EXPECT_EQ(bisection.bad(), culprit);
        EXPECT_EQ(bisection.good(), culprit - 1);
    }
}

TEST(BisectionTest, BrokenCommitsWidenTheResultOnlyIfTheyAdjoinTheCulprit) {
    for (std::size_t culprit = 1; culprit <= 64; ++culprit) {
        Bisection bisection(64);
        finish_bisection(bisection, [&](std::size_t commit) {
            if (commit >= 28 && commit <= 36) return Probe::kUntestable;
            return commit >= culprit ? Probe::kBad : Probe::kGood;
        });
        const bool is_hidden = culprit >= 28 && culprit <= 37;
        EXPECT_EQ(bisection.good(), is_hidden ? 27 : culprit - 1) << culprit;
        EXPECT_EQ(bisection.bad(), is_hidden ? 37 : culprit) << culprit;
    }
}

TEST(BisectionTest, AnUnclearCommitIsMeasuredAgainIfNoOtherIsLeft) {
    Bisection bisection(2);
    bisection.record(bisection.next().value(), Probe::kUnclear);
    EXPECT_EQ(finish_bisection(bisection, [](std::size_t) { return Probe::kBad; }), 1u);
    EXPECT_EQ(bisection.bad(), 1u);
}

TEST(BisectionTest, ANoisyHostEndsTheSearchWithTheWholeRange) {
    Bisection bisection(64);
    EXPECT_EQ(finish_bisection(bisection, [](std::size_t) { return Probe::kUnclear; }), 4u);
    EXPECT_EQ(bisection.bad() - bisection.good(), 64u);
}

TEST(BisectionTest, AProbeIsUnclearIfItsIntervalAllowsTheOtherAnswer) {
    EXPECT_EQ(judge_probe({.value = -0.07, .low = -0.15, .high = 0.01}, -0.1), Probe::kUnclear);
    EXPECT_EQ(judge_probe({.value = -0.03, .low = -0.11, .high = 0.05}, -0.1), Probe::kUnclear);
    EXPECT_EQ(judge_probe({.value = -0.06, .low = -0.08, .high = -0.04}, -0.1), Probe::kBad);
    EXPECT_TRUE(is_partial_loss({.value = -0.06, .low = -0.08, .high = -0.04}, -0.1));
    EXPECT_FALSE(is_partial_loss({.value = -0.1, .low = -0.11, .high = -0.09}, -0.1));
}

}  // namespace
}  // namespace walrus::harness
