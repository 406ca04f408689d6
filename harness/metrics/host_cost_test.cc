#include "harness/metrics/host_cost.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <vector>

#include "harness/driver/scratch_directory.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kWindowNs = 1'000'000'000;

// The host of these tests takes 1 ms for a MB, 10 us for a request and 40 us for a flush.
HostWindow window(Traffic traffic, const DeviceCounters& device, std::uint64_t foreign_us = 0) {
    const std::uint64_t price_us =
        device.written_bytes / 1000 + device.writes * 10 + device.flushes * 40;
    return {.traffic = traffic,
            .elapsed_ns = kWindowNs,
            .steal_us = price_us + foreign_us,
            .device = device};
}

// One window of each kind beside a neighbour that takes `foreign_us` in each.
std::vector<HostWindow> one_round(std::uint64_t foreign_us = 0) {
    return {window(Traffic::kNone, {}, foreign_us),
            window(Traffic::kBulk, {.writes = 0, .written_bytes = 500'000'000}, foreign_us),
            window(Traffic::kSmall, {.writes = 10'000, .written_bytes = 40'000'000}, foreign_us),
            window(Traffic::kSynced,
                   {.writes = 10'000, .written_bytes = 20'000'000, .flushes = 5'000}, foreign_us)};
}

TEST(HostCost, FindsThePriceOfBytesRequestsAndFlushes) {
    const HostCost cost = host_cost_of(one_round());
    EXPECT_TRUE(cost.known);
    EXPECT_NEAR(cost.ns_per_byte, 1, 1e-6);
    EXPECT_NEAR(cost.ns_per_request, 10'000, 1e-3);
    EXPECT_NEAR(cost.ns_per_flush, 40'000, 1e-3);
    EXPECT_NEAR(cost.explained_us({.reads = 1, .read_bytes = 4'000, .flushes = 1}), 54, 1e-6);
}

TEST(HostCost, ANeighbourWhoPassesIsNotTakenForTheDisk) {
    std::vector<HostWindow> windows = one_round(700'000);
    for (const HostWindow& quiet : one_round()) windows.push_back(quiet);
    const HostCost cost = host_cost_of(windows);
    EXPECT_TRUE(cost.known);
    EXPECT_NEAR(cost.ns_per_byte, 1, 1e-6);
    EXPECT_NEAR(cost.ns_per_flush, 40'000, 1e-3);
}

TEST(HostCost, WhatTheHostTakesWithoutTrafficIsNoPriceOfTraffic) {
    const HostCost cost = host_cost_of(one_round(50'000));
    EXPECT_TRUE(cost.known);
    EXPECT_NEAR(cost.ns_per_byte, 1, 1e-6);
    EXPECT_NEAR(cost.ns_per_request, 10'000, 1e-3);
}

TEST(HostCost, IsUnknownWhileANeighbourStays) {
    const HostCost cost = host_cost_of(one_round(300'000));
    EXPECT_FALSE(cost.known);
    EXPECT_EQ(cost.explained_us({.written_bytes = 1'000'000'000}), 0);
    EXPECT_FALSE(host_cost_of({}).known);
}

TEST(HostCost, AHostThatTakesNothingExplainsNothing) {
    const std::vector<HostWindow> windows = {
        {.traffic = Traffic::kNone, .elapsed_ns = kWindowNs, .steal_us = 0, .device = {}},
        {.traffic = Traffic::kBulk,
         .elapsed_ns = kWindowNs,
         .steal_us = 0,
         .device = {.written_bytes = 500'000'000}}};
    const HostCost cost = host_cost_of(windows);
    EXPECT_TRUE(cost.known);
    EXPECT_EQ(cost.explained_us({.written_bytes = 1'000'000'000, .flushes = 1'000}), 0);
}

TEST(HostWindows, AreMeasuredAndLeaveNothingBehind) {
    const ScratchDirectory directory;
    const auto windows = measure_host_windows(directory.path(), 20'000'000, machine_clock());
    ASSERT_TRUE(windows) << windows.error().message;
    for (const HostWindow& window : *windows) EXPECT_GE(window.elapsed_ns, 20'000'000u);
    EXPECT_TRUE(std::filesystem::is_empty(directory.path()));
}

TEST(HostWindows, ADirectoryThatIsNotThereIsAnError) {
    EXPECT_EQ(measure_host_windows("/nowhere/at/all", 1, machine_clock()).error().code,
              Errc::kNotFound);
}

}  // namespace
}  // namespace walrus::harness
