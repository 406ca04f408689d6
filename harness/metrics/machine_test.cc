#include "harness/metrics/machine.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <ctime>

#include "harness/metrics/paced_clock.h"

namespace walrus::harness {
namespace {

TEST(MachineFacts, NameTheThingsAReaderNeeds) {
    const Settings facts = machine_facts(::testing::TempDir());
    for (const char* name : {"cpu_model", "cpu_count", "kernel", "memory", "file_system",
                             "mount_options", "device", "device_write_cache", "clock"}) {
        ASSERT_TRUE(facts.contains(name)) << name;
        EXPECT_FALSE(facts.at(name).empty()) << name;
    }
}

TEST(Activity, OwnProcessorTimeIsNotCountedAsDisturbance) {
    const BlockDevice none;
    const Activity begin = observe_activity(none);
    Activity end = begin;
    while (end.user_us + end.system_us < begin.user_us + begin.system_us + 200'000) {
        end = observe_activity(none);
    }
    const ActivityDelta delta = activity_between(begin, end);
    EXPECT_GE(delta.elapsed_ns, 100'000'000u);
    EXPECT_GE(delta.total.ours_us, 100'000u);
}

void burn(std::uint64_t cpu_us) {
    const std::clock_t end =
        std::clock() + static_cast<std::clock_t>(cpu_us * CLOCKS_PER_SEC / 1'000'000);
    while (std::clock() < end) {
    }
}

// A process of ours that has worked goes over to the first process of the machine; what it did
// before must not be taken off what we do meanwhile.
TEST(Activity, WorkIsNotLostWithAProcessThatLeavesUs) {
    int worked[2], leave[2], end_all[2];
    ASSERT_EQ(::pipe(worked) + ::pipe(leave) + ::pipe(end_all), 0);
    char byte = 0;
    const pid_t starter = ::fork();
    ASSERT_GE(starter, 0);
    if (starter == 0) {
        ::close(end_all[1]);
        if (::fork() == 0) {
            burn(400'000);
            (void)!::write(worked[1], "w", 1);
            (void)!::read(end_all[0], &byte, 1);  // Until the test closes it.
            ::_exit(0);
        }
        (void)!::read(leave[0], &byte, 1);
        ::_exit(0);
    }
    ASSERT_EQ(::read(worked[0], &byte, 1), 1);
    const BlockDevice none;
    const Activity begin = observe_activity(none);
    ASSERT_EQ(::write(leave[1], "l", 1), 1);
    ASSERT_EQ(::waitpid(starter, nullptr, 0), starter);
    burn(200'000);
    const ActivityDelta delta = activity_between(begin, observe_activity(none));
    EXPECT_GE(delta.total.ours_us, 150'000u);
    for (const int fd : {worked[0], worked[1], leave[0], leave[1], end_all[0], end_all[1]}) {
        ::close(fd);
    }
}

TEST(MachineClock, NeverGoesBackAndKeepsPaceWithTheKernel) {
    PacedClock& clock = machine_clock();
    std::uint64_t last = clock.monotonic_ns();
    for (int i = 0; i < 100'000; ++i) {
        const std::uint64_t now = clock.monotonic_ns();
        ASSERT_GE(now, last);
        last = now;
    }
    // Each reading lies between two of the kernel's, so a preemption cannot fail the test.
    const auto kernel_ns = [] { return static_cast<double>(system_clock().monotonic_ns()); };
    const double before_begin = kernel_ns();
    const std::uint64_t begin = clock.monotonic_ns();
    const double after_begin = kernel_ns();
    clock.wait_until(begin + 100'000'000);
    const double before_end = kernel_ns();
    const auto ours = static_cast<double>(clock.monotonic_ns() - begin);
    EXPECT_GE(ours, 0.99 * (before_end - after_begin));
    EXPECT_LE(ours, 1.01 * (kernel_ns() - before_begin));
}

}  // namespace
}  // namespace walrus::harness
