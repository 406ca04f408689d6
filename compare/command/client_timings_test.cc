#include "compare/command/client_timings.h"

#include <gtest/gtest.h>

namespace walrus::compare {
namespace {

constexpr std::uint64_t kMs = 1'000'000;

// One thousand appends of 5 ms, one at a time, in ten seconds.
constexpr ClientTimings kFastClient = {.appends = 1000,
                                       .append_ns = 5000 * kMs,
                                       .pings = 100,
                                       .ping_ns = 10 * kMs,
                                       .elapsed_ns = 10'000 * kMs,
                                       .busy_ns = 5000 * kMs,
                                       .cpu_ns = 200 * kMs};

TEST(ClientTimings, ASlowSystemIsNotBlamedOnItsClient) {
    EXPECT_EQ(find_bottleneck(kFastClient).evidence, "");
    EXPECT_EQ(find_bottleneck({}).evidence, "");
}

TEST(ClientTimings, RequestsThatQueueInTheClientMakeItTheBottleneck) {
    ClientTimings timings = kFastClient;
    timings.ping_ns = 400 * kMs;
    EXPECT_EQ(find_bottleneck(timings).evidence,
              "a request waited 4.00 ms for the client program, and a whole append took 5.00 ms");
    EXPECT_FALSE(find_bottleneck(timings).is_saturated);
    timings.busy_ns = 9000 * kMs;
    EXPECT_TRUE(find_bottleneck(timings).is_saturated);
}

TEST(ClientTimings, AClientThatComputesMostOfTheTimeIsTheBottleneck) {
    ClientTimings timings = kFastClient;
    timings.cpu_ns = 4000 * kMs;
    EXPECT_EQ(find_bottleneck(timings).evidence,
              "the client program used the CPU for 80 % of the time that appends took");
}

}  // namespace
}  // namespace walrus::compare
