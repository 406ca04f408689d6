#include "harness/workload/rate_search.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <functional>

#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kMillisecond = 1'000'000;

struct Found {
    std::uint64_t found = 0;
    std::uint32_t steps = 0;
    std::uint32_t confirmations = 0;
};

// Runs a search against a system that sustains what `sustains(rate, step)` says.
Found search(const RateSearchPlan& plan,
             const std::function<bool(std::uint64_t, std::uint32_t)>& sustains) {
    RateSearch search(plan);
    Found outcome;
    while (search.next_rate() > 0) {
        if (search.confirming()) ++outcome.confirmations;
        search.observe(sustains(search.next_rate(), outcome.steps));
        ++outcome.steps;
    }
    outcome.found = search.found();
    return outcome;
}

Found search_capacity(std::uint64_t capacity, std::uint64_t start_per_s) {
    return search({.start_per_s = start_per_s},
                  [capacity](std::uint64_t rate, std::uint32_t) { return rate <= capacity; });
}

TEST(RateSearch, FindsTheCapacityFromBelowAndFromAbove) {
    for (const std::uint64_t capacity : {3u, 999u, 8'650u, 2'500'000u}) {
        for (const std::uint64_t start : {1u, 1'000u, 10'000'000u}) {
            const Found outcome = search_capacity(capacity, start);
            EXPECT_LE(outcome.found, capacity) << "from " << start;
            // Within the precision, or the next whole number.
            EXPECT_GE(static_cast<double>(outcome.found) * 1.05 + 1, static_cast<double>(capacity))
                << "from " << start;
            EXPECT_EQ(outcome.confirmations, 1u);
            EXPECT_LT(outcome.steps, 64u);
        }
    }
}

TEST(RateSearch, ARateThatIsNotConfirmedIsNotFound) {
    // Sustains 10,000 while it is fresh, and 8,000 from the 13th step on.
    const Found outcome =
        search({.start_per_s = 1'000}, [](std::uint64_t rate, std::uint32_t step) {
            return rate <= (step < 12 ? 10'000u : 8'000u);
        });
    EXPECT_LE(outcome.found, 8'000u);
    EXPECT_GE(outcome.found, 7'200u);
    EXPECT_GE(outcome.confirmations, 2u);
}

TEST(RateSearch, ASystemThatSustainsNothingEndsTheSearchWithNothing) {
    const Found outcome = search_capacity(0, 1'000);
    EXPECT_EQ(outcome.found, 0u);
    EXPECT_LE(outcome.steps, 32u);
}

TEST(RateSearch, EndsAtTheHighestRateAllowedAndAfterTheMostSteps) {
    const auto always = [](std::uint64_t, std::uint32_t) { return true; };
    EXPECT_EQ(search({.start_per_s = 1'000, .most_per_s = 5'000}, always).found, 5'000u);
    const Found cut = search({.start_per_s = 1, .most_steps = 5}, always);
    EXPECT_EQ(cut.steps, 5u);
    EXPECT_EQ(cut.found, 0u);  // Never confirmed.
}

TEST(RateSearch, OneFailedStepIsNoCeiling) {
    for (std::uint32_t unlucky = 0; unlucky < 20; ++unlucky) {
        const Found outcome = search({}, [&](std::uint64_t rate, std::uint32_t step) {
            return rate <= 50'000 && step != unlucky;
        });
        EXPECT_EQ(outcome.found, 50'000u) << "step " << unlucky;
    }
}

// Eight intervals of 100 ms at 10,000 records/s.
StepObservation steady_step() {
    StepObservation step;
    step.rate_per_s = 10'000;
    step.achieved_per_s = 10'000;
    step.due_per_interval = 1'000;
    step.backlog = {5, 4, 6, 5, 4, 6, 5, 4};
    for (int i = 0; i < 8'000; ++i) step.latency_ns.record(1 * kMillisecond);
    return step;
}

TEST(JudgeStep, AFlatBacklogWithinTheBoundIsSustained) {
    const SearchStep judged = judge_step(steady_step(), 10 * kMillisecond, 1);
    EXPECT_TRUE(judged.sustained);
    EXPECT_EQ(judged.rate_per_s, 10'000u);
    EXPECT_EQ(judged.backlog, 4u);
    EXPECT_EQ(judged.backlog_growth, 0);
    EXPECT_NEAR(static_cast<double>(judged.p99_ns), 1.0 * kMillisecond, 0.01 * kMillisecond);
    EXPECT_EQ(judged.latency_ns.count(), 8'000u);
}

TEST(JudgeStep, AGrowingBacklogIsOverloadEvenWithinTheBound) {
    StepObservation step = steady_step();
    for (std::size_t i = 0; i < step.backlog.size(); ++i) {
        step.backlog[i] = static_cast<std::int64_t>(50 * i);  // 5 % too much.
    }
    const SearchStep judged = judge_step(step, 1'000 * kMillisecond, 1);
    EXPECT_FALSE(judged.sustained);
    EXPECT_EQ(judged.backlog_growth, 290);
    EXPECT_EQ(judged.reason, "the backlog grew by 290 records, and the limit is 266");
}

TEST(JudgeStep, ABacklogOfTheFirstHalfThatIsWorkedOffIsForgiven) {
    StepObservation step = steady_step();
    step.backlog = {900, 700, 500, 300, 100, 5, 5, 5};
    EXPECT_TRUE(judge_step(step, 10 * kMillisecond, 1).sustained);
}

TEST(JudgeStep, ATailBeyondTheBoundIsNotSustained) {
    StepObservation step = steady_step();
    for (int i = 0; i < 200; ++i) step.latency_ns.record(50 * kMillisecond);
    EXPECT_FALSE(judge_step(step, 10 * kMillisecond, 1).sustained);
    EXPECT_TRUE(judge_step(step, 60 * kMillisecond, 1).sustained);
}

// Returns four seconds at 10,000 records/s, with a latency between 20 and 200 ms.  Each interval
// leaves `excess` more records unacknowledged.
StepObservation jittery_step(std::uint64_t seed, std::uint64_t excess) {
    SeededRandom random(seed);
    StepObservation step;
    step.rate_per_s = 10'000;
    step.due_per_interval = 1'000;
    for (std::uint64_t i = 0; i < 40; ++i) {
        const std::uint64_t backlog = 200 + random.below(1'800) + excess * i;
        step.backlog.push_back(static_cast<std::int64_t>(backlog));
        step.latency_ns.record(backlog * kMillisecond / 10);
    }
    return step;
}

TEST(JudgeStep, JitterIsNotOverloadAndDoesNotHideIt) {
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        for (const std::uint64_t bound_ms : {250u, 5'000u, 3'600'000u}) {
            EXPECT_TRUE(judge_step(jittery_step(seed, 0), bound_ms * kMillisecond, 1).sustained)
                << "seed " << seed;
            EXPECT_FALSE(judge_step(jittery_step(seed, 100), bound_ms * kMillisecond, 1).sustained)
                << "seed " << seed;
        }
    }
}

TEST(JudgeStep, LaggingConsumersAndErrorsAreReasons) {
    StepObservation step = steady_step();
    step.consumer_lag = 10'001;
    EXPECT_TRUE(judge_step(step, 10 * kMillisecond, 1).reason.starts_with("the consumers lag"));
    step = steady_step();
    step.error = "disk full";
    EXPECT_FALSE(judge_step(step, 10 * kMillisecond, 1).sustained);
}

TEST(JudgeStep, TooLittleToJudgeIsNotSustained) {
    StepObservation step = steady_step();
    step.backlog.resize(3);
    EXPECT_FALSE(judge_step(step, 10 * kMillisecond, 1).sustained);
    step = steady_step();
    step.latency_ns.clear();
    EXPECT_FALSE(judge_step(step, 10 * kMillisecond, 1).sustained);
}

}  // namespace
}  // namespace walrus::harness
