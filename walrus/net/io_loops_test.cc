#include "walrus/net/io_loops.h"

#include <gtest/gtest.h>

#include <array>
#include <future>
#include <latch>
#include <thread>

#include "walrus/testing/sim_clock.h"

namespace walrus::net {
namespace {

class IoLoopsTest : public ::testing::Test {
protected:
    static constexpr std::uint64_t kLongNs = 10'000'000;

    // Lets the first loop post `work` to `to`.  Returns true if the sender's thread ran it.
    bool is_adopted(AsioLoop& to, const std::function<void()>& work, std::uint64_t sender_ns = 0) {
        const auto adopted = std::make_shared<std::promise<bool>>();
        first_.post([&, adopted] {
            clock_.advance_ns(sender_ns);
            to.post([&, adopted, sender = std::this_thread::get_id()] {
                work();
                adopted->set_value(std::this_thread::get_id() == sender);
            });
        });
        return adopted->get_future().get();
    }

    testing::SimClock clock_;  // Work takes only the time that it adds to this clock.
    IoLoops loops_{3, clock_};
    AsioLoop& first_ = *loops_.loops()[0];
    AsioLoop& second_ = *loops_.loops()[1];
};

TEST_F(IoLoopsTest, ShortWorkForAnIdleLoopRunsAsThatLoopOnTheSendersThread) {
    EXPECT_TRUE(is_adopted(second_, [&] {
        EXPECT_FALSE(second_.is_foreign());
        EXPECT_TRUE(first_.is_foreign());
    }));
}

TEST_F(IoLoopsTest, LongWorkReturnsToTheLoopsOwnThread) {
    const auto long_work = [&] { clock_.advance_ns(kLongNs); };
    EXPECT_TRUE(is_adopted(second_, long_work));
    EXPECT_FALSE(is_adopted(second_, long_work));
}

TEST_F(IoLoopsTest, ABusySenderWakesTheOtherThread) {
    EXPECT_FALSE(is_adopted(
        second_, [] {}, kLongNs));
}

TEST_F(IoLoopsTest, ALoopOutsideTheGroupKeepsItsThread) {
    IoLoops others(1, clock_);
    EXPECT_FALSE(is_adopted(*others.loops().front(), [] {}));
    first_.run_and_wait([] {});  // The sender may still be waking the other loop.
}

TEST_F(IoLoopsTest, DispatchedWorkRunsWhileTheSenderBlocks) {
    bool has_run = false;
    first_.run_and_wait([&] { second_.run_and_wait([&] { has_run = true; }); });
    EXPECT_TRUE(has_run);
}

TEST_F(IoLoopsTest, ATimerThatAdoptedWorkSetsRuns) {
    std::promise<void> rang;
    EXPECT_TRUE(is_adopted(second_, [&] { second_.after_ms(0, [&] { rang.set_value(); }); }));
    rang.get_future().get();
    second_.run_and_wait([] {});
}

// The counters are plain, so two threads in one loop would lose counts, and TSan would report them.
TEST(IoLoops, EachLoopRunsAllItsWorkAndOneFunctionAtATime) {
    constexpr std::size_t kLoops = 3;
    constexpr std::size_t kChains = 6;
    constexpr std::size_t kHops = 6'000;
    std::array<std::size_t, kLoops> counts = {};
    std::latch finished(kChains);
    std::function<void(std::size_t, std::size_t)> hop;
    {
        IoLoops threads(kLoops);
        const std::vector<AsioLoop*> loops = threads.loops();
        hop = [&](std::size_t at, std::size_t left) {
            if (left == 0) return finished.count_down();
            loops[at]->post([&, at, left] {
                ++counts[at];
                const auto next = [&hop, at, left] { hop((at + 1) % kLoops, left - 1); };
                if (left % 16 != 0) return next();
                loops[at]->after_ms(0, next);
            });
        };
        for (std::size_t chain = 0; chain < kChains; ++chain) hop(chain % kLoops, kHops);
        finished.wait();
    }
    for (const std::size_t count : counts) EXPECT_EQ(count, kChains * kHops / kLoops);
}

}  // namespace
}  // namespace walrus::net
