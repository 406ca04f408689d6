#include "walrus/cluster/member/trace.h"

#include <gtest/gtest.h>

#include "walrus/testing/sim_clock.h"

namespace walrus::member {
namespace {

constexpr cluster::TopicId kTopic = 7;

class TraceTest : public ::testing::Test {
protected:
    // Records [first, first + 2), received now and answered `took_ns` later.
    void batch(std::uint64_t first, std::uint64_t took_ns) {
        const std::uint64_t began = trace_.now_ns();
        clock_.advance_ns(took_ns);
        trace_.answered({.topic = kTopic,
                         .first = Offset{first},
                         .records = 2,
                         .received_ns = began,
                         .committed_ns = trace_.now_ns(),
                         .answered_ns = trace_.now_ns()});
    }
    std::vector<std::uint64_t> firsts(const std::vector<Trace::Way>& ways) {
        std::vector<std::uint64_t> firsts;
        for (const Trace::Way& way : ways) firsts.push_back(way.batch.first.value);
        return firsts;
    }

    testing::SimClock clock_;
    Trace trace_{clock_};
};

TEST_F(TraceTest, IsOffUntilSomebodyLooksAndAMinuteAfter) {
    EXPECT_FALSE(trace_.is_on());
    EXPECT_FALSE(trace_.watch());
    EXPECT_TRUE(trace_.is_on());
    EXPECT_TRUE(trace_.watch());
    batch(0, 1);
    clock_.advance_ns(Trace::kWatchNs);
    trace_.staged(kTopic, Offset{2});
    EXPECT_FALSE(trace_.is_on());
    EXPECT_TRUE(trace_.last(10).empty());
    EXPECT_FALSE(trace_.watch());
}

TEST_F(TraceTest, ABatchHasTheFirstStepsThatCoverIt) {
    clock_.advance_ns(1'000);
    trace_.watch();
    trace_.staged(kTopic, Offset{12});  // Before it was there.
    clock_.advance_ns(10);
    const std::uint64_t began = trace_.now_ns();
    const auto later = [&] {
        clock_.advance_ns(1);
        return trace_.now_ns() + 0;
    };
    later();
    trace_.staged(kTopic, Offset{11});  // One of two records.
    later();
    trace_.staged(kTopic + 1, Offset{20});
    const std::uint64_t staged = later();
    trace_.staged(kTopic, Offset{12});
    const std::uint64_t here = later();
    trace_.durable(kTopic, 1, Offset{12});
    later();
    trace_.durable(kTopic, 1, Offset{15});
    const std::uint64_t there = later();
    trace_.durable(kTopic, 2, Offset{15});
    trace_.answered({.topic = kTopic, .first = Offset{10}, .records = 2, .received_ns = began});
    later();
    trace_.read(kTopic, Offset{11}, Offset{15});
    const std::uint64_t read = later();
    trace_.read(kTopic, Offset{10}, Offset{15});

    const std::vector<Trace::Way> ways = trace_.last(1);
    ASSERT_EQ(ways.size(), 1U);
    EXPECT_EQ(ways[0].staged_ns, staged);
    EXPECT_EQ(ways[0].durable_ns,
              (std::map<cluster::NodeId, std::uint64_t>{{1, here}, {2, there}}));
    EXPECT_EQ(ways[0].read_ns, read);
}

TEST_F(TraceTest, GivesTheLastAndTheSlowest) {
    trace_.watch();
    batch(0, 30);
    batch(2, 10);
    batch(4, 20);
    EXPECT_EQ(firsts(trace_.last(2)), (std::vector<std::uint64_t>{4, 2}));
    EXPECT_EQ(firsts(trace_.slowest(2)), (std::vector<std::uint64_t>{0, 4}));
}

TEST_F(TraceTest, ForgetsTheOldest) {
    trace_.watch();
    for (std::size_t i = 0; i < Trace::kMostBatches + 5; ++i) batch(i, 1);
    for (std::size_t i = 0; i < Trace::kMostSteps + 5; ++i) trace_.staged(kTopic, Offset{i});
    EXPECT_EQ(trace_.last(Trace::kMostBatches * 2).size(), Trace::kMostBatches);
}

}  // namespace
}  // namespace walrus::member
