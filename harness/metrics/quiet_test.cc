#include "harness/metrics/quiet.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;

ActivityDelta quiet_second() {
    ActivityDelta delta;
    delta.elapsed_ns = 1'000'000'000;
    delta.total.busy_us = 1'000'000;
    return delta;
}

TEST(Quiet, OurOwnLoadAndTheKernelsAreNoDisturbance) {
    ActivityDelta delta = quiet_second();
    delta.total.ours_us = 1'900'000;
    delta.total.kernel_threads_us = 500'000;
    delta.total.io_pressure_us = 900'000;  // Our own waiting.
    delta.total.cpu_pressure_us = 900'000;
    EXPECT_EQ(disturbance(delta), "");
}

TEST(Quiet, NeighboursTheHostAndTheirDiskTrafficAreNamed) {
    ActivityDelta delta = quiet_second();
    delta.other_cpu_share = 0.5;
    EXPECT_EQ(disturbance(delta), "other processes used 50 % of a CPU");
    delta.steal_share = 0.2;
    EXPECT_EQ(disturbance(delta),
              "other processes used 50 % of a CPU; the hypervisor took 20 % of a CPU (steal time)");
    delta = quiet_second();
    delta.total.others_io_bytes = 100 << 20;
    EXPECT_EQ(disturbance(delta), "other processes read and wrote 100 MiB/s");
}

// 400 MB written within a second, on a host that takes 1 ms for a MB.
ActivityDelta writing_second(double steal_share) {
    ActivityDelta delta = quiet_second();
    delta.total.device.written_bytes = 400'000'000;
    delta.steal_share = steal_share;
    return delta;
}

constexpr QuietLimits kPricedDisk{.host_cost = {.known = true, .ns_per_byte = 1}};

TEST(Quiet, WhatTheHostTakesForOurOwnDiskTrafficIsNoDisturbance) {
    const ActivityDelta delta = writing_second(0.42);
    EXPECT_TRUE(steal_matters(delta));
    EXPECT_EQ(disturbance(delta), "the hypervisor took 42 % of a CPU (steal time)");
    EXPECT_EQ(disturbance(delta, kPricedDisk), "");
    EXPECT_THAT(steal_explained(delta, kPricedDisk),
                HasSubstr("42 % of a CPU, and that I/O accounts for 40 %"));
}

TEST(Quiet, StealBeyondThePriceOfOurTrafficIsStillSomebodyElses) {
    EXPECT_EQ(disturbance(writing_second(0.60), kPricedDisk),
              "the hypervisor took 60 % of a CPU (steal time); the benchmark's own disk I/O "
              "explains 40 % of it");
    ActivityDelta without_traffic = quiet_second();
    without_traffic.steal_share = 0.20;
    EXPECT_EQ(disturbance(without_traffic, kPricedDisk),
              "the hypervisor took 20 % of a CPU (steal time)");
}

TEST(Quiet, StealIsNotBlamedOnDiskTrafficThatExplainsLittleOfIt) {
    ActivityDelta delta = quiet_second();
    delta.steal_share = 0.30;
    delta.total.device.written_bytes = 100'000;
    EXPECT_EQ(steal_explained(delta, kPricedDisk), "");
    EXPECT_EQ(disturbance(delta, kPricedDisk), "the hypervisor took 30 % of a CPU (steal time)");
}

TEST(Quiet, AnAllowanceThatWasNotNeededIsNotMentioned) {
    EXPECT_FALSE(steal_matters(writing_second(0.03)));
    EXPECT_EQ(steal_explained(writing_second(0.03), kPricedDisk), "");
}

TEST(Quiet, OneTickIsNoDisturbanceInAShortWindow) {
    ActivityDelta delta;
    delta.elapsed_ns = 60'000'000;
    delta.other_cpu_share = 0.010 / 0.060;  // One tick of 10 ms.
    EXPECT_EQ(disturbance(delta), "");
    delta.other_cpu_share = 0.9;
    EXPECT_NE(disturbance(delta), "");
}

TEST(Quiet, WorkThatNoVisibleProcessExplainsCountsBeyondItsSamplingError) {
    ActivityDelta delta = quiet_second();
    delta.unexplained_cpu_share = 0.10;
    EXPECT_EQ(disturbance(delta), "");
    delta.unexplained_cpu_share = 0.80;
    EXPECT_THAT(disturbance(delta), HasSubstr("outside this container used 80 %"));
}

TEST(Quiet, PressureCountsOnlyWhileWeAreIdle) {
    ActivityDelta delta = quiet_second();
    delta.total.io_pressure_us = 300'000;
    EXPECT_EQ(disturbance(delta), "");
    EXPECT_EQ(idle_disturbance(delta), "other tasks waited for the disk 30 % of the time");
    delta.total.io_pressure_us = 10'000;
    EXPECT_EQ(idle_disturbance(delta), "");
}

}  // namespace
}  // namespace walrus::harness
