#include "walrus/cluster/member/jobs.h"

#include <gtest/gtest.h>

#include <vector>

#include "walrus/testing/manual_loop.h"

namespace walrus::member {
namespace {

class JobsTest : public ::testing::Test {
protected:
    testing::ManualLoop loop_;
    std::vector<std::function<void()>> queued_;
    Jobs jobs_{loop_, [this](std::function<void()> job) { queued_.push_back(std::move(job)); }};
};

TEST_F(JobsTest, TheResultArrivesOnTheLoop) {
    int result = 0;
    jobs_.run([] { return 7; }, [&](int value) { result = value; });
    queued_.at(0)();
    EXPECT_EQ(result, 0);
    loop_.run();
    EXPECT_EQ(result, 7);
}

TEST_F(JobsTest, StopReleasesAResultAndCallbackThatTheLoopHasNotDelivered) {
    const auto held = std::make_shared<int>();
    jobs_.run([&] { return std::shared_ptr(held); }, [held](const auto&) { ADD_FAILURE(); });
    queued_.at(0)();
    jobs_.stop();
    EXPECT_EQ(held.use_count(), 1);
    loop_.run();
}

TEST_F(JobsTest, ACallbackCanStopTheOtherJobs) {
    int calls = 0;
    const auto stop = [&](int) {
        jobs_.stop();
        ++calls;
    };
    for (int i = 0; i < 2; ++i) jobs_.run([] { return 0; }, stop);
    for (const auto& job : queued_) job();
    loop_.run();
    EXPECT_EQ(calls, 1);
}

}  // namespace
}  // namespace walrus::member
