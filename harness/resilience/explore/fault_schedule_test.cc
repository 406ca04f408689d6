#include "harness/resilience/explore/fault_schedule.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <set>

#include "walrus/testing/seed.h"

namespace walrus::harness {
namespace {

using ::testing::Contains;
using ::testing::Not;

TEST(FaultSchedule, NoFaultIsDrawnThatTheDurabilityClassDoesNotCover) {
    EXPECT_THAT(survivable_faults(Durability::kNone, 3), Not(Contains(FaultKind::kKill)));
    EXPECT_THAT(survivable_faults(Durability::kOsInterval, 3),
                Not(Contains(FaultKind::kPowerLoss)));
    EXPECT_THAT(survivable_faults(Durability::kDisk, 1), Contains(FaultKind::kPowerLoss));
    EXPECT_THAT(survivable_faults(Durability::kDisk, 1), Not(Contains(FaultKind::kIsolate)));
}

TEST(FaultSchedule, ASeedAlwaysGivesTheSameValidSchedulesAndTheyCoverEveryKindEarly) {
    const std::uint64_t seed = testing::test_seed();
    const auto kinds = survivable_faults(Durability::kQuorumDisk, 3);
    ScheduleDrawer drawer(kinds, 3, seed);
    ScheduleDrawer again(kinds, 3, seed);
    std::set<FaultKind> seen;
    for (std::size_t run = 1; run <= 100; ++run) {
        const FaultSchedule schedule = drawer.next();
        ASSERT_EQ(schedule, again.next());
        const auto scenario = parse_resilience(
            "name = 'x'\nnetwork = 'auto'\ndisk = '2GiB'\n[[system]]\nname = 's'\ndriver = 'd'\n" +
                schedule_toml(schedule),
            "x.toml");
        ASSERT_TRUE(scenario) << scenario.error().message;
        for (const FaultPlan& plan : scenario->faults) seen.insert(plan.kind);
        ASSERT_TRUE(std::none_of(schedule.begin(), schedule.end() - 1,
                                 [](const DrawnFault& fault) { return is_permanent(fault.kind); }));
        if (2 * run > kinds.size()) {
            ASSERT_EQ(seen.size(), kinds.size());
        }
    }
}

TEST(FaultSchedule, ALastingCapCarriesTheLoadOfItsOwnRun) {
    ScheduleDrawer drawer({FaultKind::kLoadBurst, FaultKind::kThrottleLink}, 3,
                          testing::test_seed());
    std::set<std::uint64_t> capped_loads;
    for (int run = 0; run < 100; ++run) {
        const std::uint64_t load = run % 2 == 0 ? 40'000 : 2'000'000;
        for (const DrawnFault& fault : drawer.next({.bytes_per_s = load})) {
            if (!fault.lasts) continue;
            const std::uint64_t cap =
                std::stoull(fault.extra_keys.substr(fault.extra_keys.find('=') + 1));
            EXPECT_GT(cap, 2 * load);
            EXPECT_LT(cap, 12 * load);
            capped_loads.insert(load);
        }
    }
    EXPECT_EQ(capped_loads.size(), 2U);
}

}  // namespace
}  // namespace walrus::harness
