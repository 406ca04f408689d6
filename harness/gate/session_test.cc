#include "harness/gate/session.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <numbers>

#include "walrus/base/random.h"
#include "walrus/testing/seed.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kPairNs = 1'000'000'000;
constexpr double kBar = 0.05;

double uniform(Random& random) {
    return (static_cast<double>(random.next() >> 11) + 0.5) / 9007199254740992.0;  // 2^53.
}

double normal(Random& random) {
    return std::sqrt(-2 * std::log(uniform(random))) *
           std::cos(2 * std::numbers::pi * uniform(random));
}

// A repetition on a busy machine: scattered, and one in fifteen slowed up to threefold.
double repetition(Random& random, double pair_scatter) {
    const double clean = std::exp(pair_scatter / std::numbers::sqrt2 * normal(random));
    return random.chance(1, 15) ? clean / (1 + 2 * uniform(random)) : clean;
}

struct Tally {
    int regressed = 0;
    int none = 0;
    int improved = 0;
    int inconclusive = 0;
};

// Whole sessions of one row whose head does `change` more.
Tally simulate(double change, double pair_scatter, int trials, Random& random) {
    Tally tally;
    for (int trial = 0; trial < trials; ++trial) {
        Session session({kBar}, default_session_rules(), random.next(), 0);
        while (const auto pair = session.next(0)) {
            const double base = repetition(random, pair_scatter);
            session.add(*pair, base, repetition(random, pair_scatter) * (1 + change), 1);
        }
        switch (session.verdict(0)) {
            case GateVerdict::kRegressed: ++tally.regressed; break;
            case GateVerdict::kNoRegression: ++tally.none; break;
            case GateVerdict::kImproved: ++tally.improved; break;
            case GateVerdict::kInconclusive: ++tally.inconclusive; break;
        }
    }
    return tally;
}

// The bounds lie five standard deviations and more from what 5,000 trials gave, so that no seed
// fails by chance.
TEST(SessionTest, EqualBuildsRaiseNoAlarmAndLargeLossesAreFound) {
    SeededRandom random(testing::test_seed());
    constexpr int kTrials = 300;
    const Tally equal = simulate(0, 0.06, kTrials, random);
    EXPECT_LE(equal.regressed, 1);
    EXPECT_GT(equal.none, kTrials * 8 / 10);
    EXPECT_LE(simulate(0, 0.13, kTrials, random).regressed, 1);
    EXPECT_LE(simulate(-0.05, 0.06, kTrials, random).regressed, 4);  // At the bar itself.
    EXPECT_GT(simulate(-0.15, 0.06, kTrials, random).regressed, kTrials * 85 / 100);
    EXPECT_GT(simulate(-0.15, 0.13, kTrials, random).regressed, kTrials * 50 / 100);
    EXPECT_GT(simulate(-0.20, 0.13, kTrials, random).regressed, kTrials * 85 / 100);
    EXPECT_GT(simulate(0.20, 0.06, kTrials, random).improved, kTrials * 85 / 100);
}

// Gives every pair of row i the ratio `heads[i](pair)`, a second each.
void play(Session& session, const std::vector<std::function<double(const NextPair&)>>& heads,
          std::vector<NextPair>& pairs) {
    std::uint64_t now_ns = 0;
    while (const auto pair = session.next(now_ns)) {
        pairs.push_back(*pair);
        session.add(*pair, 1, heads[pair->row](*pair), kPairNs);
        now_ns += kPairNs;
    }
}

double same(const NextPair&) {
    return 1;
}

double slower(const NextPair&) {
    return 0.75;
}

TEST(SessionTest, BothOrdersComeEquallyOftenBeforeEveryLook) {
    const std::vector<bool> orders = draw_orders(40, testing::test_seed());
    for (const int look : {10, 20, 40}) {
        EXPECT_EQ(std::count(orders.begin(), orders.begin() + look, true), look / 2);
    }
    EXPECT_EQ(orders, draw_orders(40, testing::test_seed()));
}

TEST(SessionTest, RowsTakeTurns) {
    Session session({kBar, kBar, kBar}, default_session_rules(), 1, 0);
    std::vector<NextPair> pairs;
    play(session, {same, same, same}, pairs);
    ASSERT_EQ(pairs.size(), 30u);
    for (std::size_t i = 0; i < pairs.size(); ++i) EXPECT_EQ(pairs[i].row, i % 3);
}

TEST(SessionTest, AFlaggedRowIsMeasuredAgainBeforeItFails) {
    Session session({kBar, kBar}, default_session_rules(), 1, 0);
    std::vector<NextPair> pairs;
    play(session, {same, slower}, pairs);
    EXPECT_EQ(session.verdict(0), GateVerdict::kNoRegression);
    const RowOutcome outcome = session.outcome(1);
    EXPECT_EQ(outcome.verdict, GateVerdict::kRegressed);
    EXPECT_EQ(outcome.first.size(), 10u);
    EXPECT_EQ(outcome.confirm.size(), 10u);
    EXPECT_NEAR(outcome.change.value, -0.25, 1e-9);
}

TEST(SessionTest, AnAlarmThatFreshPairsDoNotShowIsNone) {
    Session session({kBar}, default_session_rules(), 1, 0);
    std::vector<NextPair> pairs;
    play(session, {[](const NextPair& pair) { return pair.confirms ? 1.0 : 0.75; }}, pairs);
    const RowOutcome outcome = session.outcome(0);
    EXPECT_EQ(outcome.verdict, GateVerdict::kNoRegression);
    EXPECT_EQ(outcome.why, "a regression was suspected, but new pairs did not confirm it");
    EXPECT_NEAR(outcome.change.value, 0, 1e-9);
}

TEST(SessionTest, WhatTheBudgetDoesNotReachIsInconclusive) {
    SessionRules rules = default_session_rules();
    rules.budget_ns = 15 * kPairNs;
    Session session({kBar, kBar}, rules, 1, 0);
    std::vector<NextPair> pairs;
    play(session, {same, same}, pairs);
    EXPECT_TRUE(session.out_of_time());
    EXPECT_EQ(pairs.size(), 15u);
    const RowOutcome outcome = session.outcome(1);
    EXPECT_EQ(outcome.verdict, GateVerdict::kInconclusive);
    EXPECT_EQ(outcome.why, "the time budget ended");
    EXPECT_EQ(outcome.change.pairs, 7u);
}

// They scatter so much that twenty do not decide; the time is up before there are forty.
TEST(SessionTest, AtTheEndOfTheBudgetThePairsThatThereAreDecide) {
    SessionRules rules = default_session_rules();
    rules.budget_ns = 38 * kPairNs;
    Session session({kBar}, rules, 1, 0);
    std::vector<NextPair> pairs;
    play(session, {[](const NextPair& pair) { return pair.index % 2 == 1 ? 0.82 : 1.14; }}, pairs);
    EXPECT_TRUE(session.out_of_time());
    EXPECT_EQ(pairs.size(), 38u);
    EXPECT_EQ(session.verdict(0), GateVerdict::kNoRegression);
}

TEST(SessionTest, ALossThatIsSeenOnlyAtTheEndOfTheBudgetIsNotConfirmed) {
    SessionRules rules = default_session_rules();
    rules.budget_ns = 15 * kPairNs;
    Session session({kBar}, rules, 1, 0);
    std::vector<NextPair> pairs;
    play(session, {[](const NextPair& pair) { return pair.index == 3 ? 1.2 : 0.75; }}, pairs);
    EXPECT_EQ(pairs.size(), 15u);
    EXPECT_EQ(session.verdict(0), GateVerdict::kInconclusive);
    EXPECT_EQ(
        session.outcome(0).why,
        "a regression was suspected, but the time budget ended before new pairs confirmed it");
}

TEST(SessionTest, AnAlarmThatCannotBeConfirmedInTimeIsInconclusive) {
    SessionRules rules = default_session_rules();
    rules.budget_ns = 15 * kPairNs;
    Session session({kBar}, rules, 1, 0);
    std::vector<NextPair> pairs;
    play(session, {slower}, pairs);
    EXPECT_EQ(session.verdict(0), GateVerdict::kInconclusive);
    EXPECT_EQ(
        session.outcome(0).why,
        "a regression was suspected, but the time budget ended before new pairs confirmed it");
}

TEST(SessionTest, ARowThatCannotBeMeasuredSaysWhyAndStopsNoOther) {
    Session session({kBar, kBar}, default_session_rules(), 1, 0);
    session.give_up(0, "the system did not start");
    std::vector<NextPair> pairs;
    play(session, {same, same}, pairs);
    EXPECT_EQ(session.outcome(0).verdict, GateVerdict::kInconclusive);
    EXPECT_EQ(session.outcome(0).why, "the system did not start");
    EXPECT_EQ(session.verdict(1), GateVerdict::kNoRegression);
}

TEST(SessionTest, ADisturbedPairIsTakenAgainButNotForEver) {
    Session session({kBar}, default_session_rules(), 1, 0);
    int retakes = 0;
    while (const auto pair = session.next(0)) {
        if (session.retake(*pair)) {
            ++retakes;
            EXPECT_EQ(session.next(0)->index, pair->index);
            continue;
        }
        session.add(*pair, 1, 1, 1);
    }
    EXPECT_EQ(retakes, 4);  // Two, and one more for every four pairs, of ten.
    EXPECT_EQ(session.verdict(0), GateVerdict::kNoRegression);
}

TEST(SessionTest, ARowWithABarOfItsOwnMayLoseThatMuch) {
    Session session({0.30, kBar}, default_session_rules(), 1, 0);
    std::vector<NextPair> pairs;
    play(session, {slower, slower}, pairs);
    EXPECT_EQ(session.verdict(0), GateVerdict::kNoRegression);
    EXPECT_EQ(session.verdict(1), GateVerdict::kRegressed);
}

}  // namespace
}  // namespace walrus::harness
