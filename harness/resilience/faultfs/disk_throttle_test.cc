#include "harness/resilience/faultfs/disk_throttle.h"

#include <gtest/gtest.h>

#include "harness/workload/test_clock.h"

namespace walrus::harness {
namespace {

// Returns the time that 100 requests take, one after the other, on a disk that was idle.
std::uint64_t hundred_requests_ns(const DiskLimits& limits, std::uint64_t size_bytes) {
    VirtualClock clock;
    clock.advance(kSecond);
    DiskThrottle throttle;
    throttle.set_limits(limits);
    for (int i = 0; i < 100; ++i) throttle.admit(size_bytes, clock);
    return clock.monotonic_ns() - kSecond;
}

TEST(DiskThrottle, TheLimitThatIsReachedFirstSetsThePace) {
    constexpr std::uint64_t kBurstNs = DiskThrottle::kBurstNs;
    const DiskLimits caps{.iops = 100, .bytes_per_s = 1'000'000};
    EXPECT_EQ(hundred_requests_ns({}, 4096), 0U);
    EXPECT_EQ(hundred_requests_ns({.latency_ns = kMs, .iops = 3000}, 4096), 100 * kMs);
    EXPECT_EQ(hundred_requests_ns(caps, 4096), kSecond - kBurstNs);
    EXPECT_EQ(hundred_requests_ns(caps, 50'000), 5 * kSecond - kBurstNs);
    EXPECT_EQ(hundred_requests_ns({.iops = 100}, DiskThrottle::kOperationBytes + 1),
              2 * kSecond - kBurstNs);
}

}  // namespace
}  // namespace walrus::harness
