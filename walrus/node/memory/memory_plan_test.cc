#include "walrus/node/memory/memory_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <vector>

#include "walrus/node/memory/memory_manager.h"
#include "walrus/testing/manual_loop.h"

namespace walrus::node {
namespace {

constexpr std::uint64_t kDefaultRingBytes = 32 << 20;

// Returns the sum of the limits of all kinds that clients can wait for.
std::uint64_t client_limit_bytes(const MemoryPlan& plan) {
    return std::accumulate(plan.limit_bytes.begin() + 1, plan.limit_bytes.end(), std::uint64_t{0});
}

TEST(MemoryPlanTest, ReservationsConnectionsAndLimitsFitIntoTheBudget) {
    for (std::uint64_t budget_bytes = 256 << 20; budget_bytes < 1ULL << 42; budget_bytes *= 2) {
        const MemoryPlan plan = plan_memory({.budget_bytes = budget_bytes,
                                             .ring_size_bytes = kDefaultRingBytes,
                                             .connection_bytes = 50 << 20});
        EXPECT_FALSE(plan.is_overcommitted) << budget_bytes;
        EXPECT_LE(
            plan.reserved_bytes + (50 << 20) + client_limit_bytes(plan) + plan.read_cache_bytes,
            budget_bytes);
    }
}

TEST(MemoryPlanTest, ABudgetThatIsTooSmallStillServesEveryKind) {
    const MemoryPlan plan = plan_memory({.budget_bytes = 64 << 20, .ring_size_bytes = 1 << 30});
    EXPECT_TRUE(plan.is_overcommitted);
    EXPECT_GT(std::ranges::min(plan.limit_bytes), 0U);
}

TEST(MemoryPlanTest, TheReadCacheGetsWhatALargeBudgetCanSpare) {
    const auto cache_bytes = [](std::uint64_t budget_bytes, std::uint64_t setting) {
        return plan_memory({budget_bytes, kDefaultRingBytes, setting}).read_cache_bytes;
    };
    EXPECT_EQ(cache_bytes(256 << 20, UINT64_MAX), 0U);
    EXPECT_GT(cache_bytes(12ULL << 30, UINT64_MAX), 6ULL << 30);
    EXPECT_EQ(cache_bytes(12ULL << 30, 1 << 30), 1U << 30);
    EXPECT_EQ(cache_bytes(12ULL << 30, 0), 0U);
}

TEST(MemoryPlanTest, ThreeReadCachesOnOneHostLeaveHeadroomAndYieldToOtherPrograms) {
    std::uint64_t each = 0;
    for (int second = 0; second < 20; ++second) {
        each = affordable_cache_bytes(each, 8000 - 3 * each, 8000);
        EXPECT_LE(3 * each, 7000U);
    }
    EXPECT_GT(3 * each, 6900U);
    EXPECT_EQ(affordable_cache_bytes(each, 400, 8000), each - 600);
}

TEST(MemoryPlanTest, TheReadCacheBorrowsOnlyWhatTheProcessLeavesUnused) {
    EXPECT_EQ(borrowing_cache_bytes(100, 500, 800, 50), 500U);
    EXPECT_EQ(borrowing_cache_bytes(100, 500, 800, 400), 300U);
    EXPECT_EQ(borrowing_cache_bytes(100, 500, 800, 2000), 100U);
}

TEST(MemoryManagerTest, OnlyAnAutomaticBudgetBelowAMemoryLimitLendsToTheReadCache) {
    testing::ManualLoop loop;
    const auto has_cache = [&](std::uint64_t configured_bytes, const MemoryLimits& limits,
                               std::uint64_t setting = UINT64_MAX) {
        return MemoryManager(loop, configured_bytes, kDefaultRingBytes, limits, setting)
                   .read_cache() != nullptr;
    };
    EXPECT_TRUE(has_cache(0, {.physical_bytes = 512 << 20}));
    EXPECT_FALSE(has_cache(0, {.physical_bytes = 512 << 20}, 0));
    EXPECT_FALSE(has_cache(256 << 20, {.physical_bytes = 512 << 20}));
    EXPECT_FALSE(has_cache(0, {.physical_bytes = 1 << 30, .data_bytes = 512 << 20}));
}

TEST(MemoryManagerTest, ConnectionsAndFurtherWalsLowerTheLimits) {
    testing::ManualLoop loop;
    MemoryManager manager(loop, 512 << 20, kDefaultRingBytes, {.physical_bytes = 1 << 30});
    const auto limit = [&] { return manager.budget()->limit_bytes(net::MemoryKind::kAppends); };
    const std::uint64_t at_start = limit();
    manager.tick(2);
    const std::uint64_t with_two_wals = limit();
    EXPECT_LT(with_two_wals, at_start);
    EXPECT_EQ(manager.warning(), "");
    const net::MemoryLease connections(manager.budget(), net::MemoryKind::kConnections, 400 << 20);
    manager.tick(2);
    EXPECT_LT(limit(), with_two_wals);
    EXPECT_THAT(manager.warning(), ::testing::HasSubstr("connections 400 MiB"));
}

TEST(MemoryManagerTest, ABudgetAboveTheLimitOfTheProcessIsReported) {
    testing::ManualLoop loop;
    const MemoryManager manager(loop, 512 << 20, kDefaultRingBytes,
                                {.physical_bytes = 1 << 30, .cgroup_bytes = 300 << 20});
    EXPECT_THAT(manager.warning(), ::testing::HasSubstr("exceeds the 300 MiB"));
}

TEST(TrimScheduleTest, TheHeapIsTrimmedAfterALoadAndNotDuringIt) {
    TrimSchedule schedule;
    std::vector<int> trims;
    for (int second = 0; second < 60; ++second) {
        const std::uint64_t load_bytes = second % 2 == 0 ? 100 << 20 : 1 << 20;
        if (schedule.is_due(second <= 20 ? load_bytes : 0)) trims.push_back(second);
    }
    EXPECT_EQ(trims, (std::vector{22, 28}));
}

}  // namespace
}  // namespace walrus::node
