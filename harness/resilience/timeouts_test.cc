#include "harness/resilience/timeouts.h"

#include <gtest/gtest.h>

namespace walrus::harness {
namespace {

TEST(Timeouts, TheWorkerOutlastsEveryStartOfASlowSystem) {
    ResilienceScenario scenario;
    SystemSpec& system = scenario.systems.emplace_back();
    system.settings["start_timeout"] = "5m";
    scenario.faults.push_back({.times = 3});
    scenario.check.timeout_multiplier = 2;
    EXPECT_EQ(restart_timeout_ms(scenario, system.name), 600'000U);
    EXPECT_GT(worker_timeout_ms(scenario, system, 0), 2'400'000U);
}

TEST(Timeouts, AGenerousRecoveryLimitIsNotCutShort) {
    EXPECT_EQ(write_timeout_ns({.recovered_within_ns = 900'000'000'000}), 900'000'000'000U);
}

}  // namespace
}  // namespace walrus::harness
