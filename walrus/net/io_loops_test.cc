#include "walrus/net/io_loops.h"

#include <gtest/gtest.h>

#include <array>
#include <future>
#include <string>

#include "walrus/testing/manual_loop.h"

namespace walrus::net {
namespace {

class IoLoopsTest : public ::testing::Test {
protected:
    void start(IoJob& job) {
        loops_.run(
            job, [this] { events_ += "w"; }, [this] { events_ += "d"; });
    }

    testing::ManualLoop main_;
    testing::ManualLoop first_;
    testing::ManualLoop second_;
    IoLoops loops_{main_, {&first_, &second_}};
    std::string events_;
};

TEST_F(IoLoopsTest, JobsAreSpreadEvenlyUntilEveryLoopHasABacklog) {
    std::array<IoJob, 8> jobs;
    for (IoJob& job : jobs) {
        EXPECT_TRUE(loops_.has_capacity());
        start(job);
    }
    EXPECT_FALSE(loops_.has_capacity());
    first_.run();
    EXPECT_TRUE(loops_.has_capacity());
    main_.run();
    EXPECT_EQ(events_, "wwwwdddd");
}

TEST_F(IoLoopsTest, ADestroyedJobIsNeitherRunNorReported) {
    {
        IoJob finished;
        IoJob queued;
        start(finished);
        start(queued);
        second_.run();
    }
    first_.run();
    main_.run();
    EXPECT_EQ(events_, "w");
}

TEST_F(IoLoopsTest, DestroyingARunningJobWaitsForIt) {
    std::promise<void> has_started;
    IoLoops threads(main_, 1);
    {
        IoJob job;
        const auto work = [&] {
            has_started.set_value();
            for (int i = 0; i < 1'000'000; ++i) events_ += 'w';
        };
        threads.run(job, work, [] {});
        has_started.get_future().wait();
    }
    EXPECT_EQ(events_.size(), 1'000'000U);
}

}  // namespace
}  // namespace walrus::net
