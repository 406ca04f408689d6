#include "harness/resilience/steps/step_scheduler.h"

#include <gmock/gmock.h>

#include <latch>
#include <string>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;

ResilienceScenario scenario_with(const std::string& faults) {
    auto scenario = parse_resilience(
        "name = 'x'\nsystem = [{ name = 's', driver = 'd' }]\nfault = [" + faults + "]", "x.toml");
    EXPECT_TRUE(scenario) << scenario.error().message;
    return scenario.value_or(ResilienceScenario{});
}

// Returns true if the last step that is due waits for the one before it.
bool last_waits(const std::string& faults) {
    const ResilienceScenario scenario = scenario_with(faults);
    const std::vector<ScheduledStep> steps = schedule_steps(scenario, 3);
    return steps.back().waits_for(steps[steps.size() - 2]);
}

TEST(StepSchedule, AStepWithoutATimeOrWithAfterAcksFollowsTheEarlierOnes) {
    EXPECT_TRUE(last_waits("{ kind = 'decommission' }, { kind = 'kill' }"));
    EXPECT_TRUE(last_waits("{ kind = 'recycle' }, { kind = 'kill', at = '1s', after_acks = 9 }"));
}

TEST(StepSchedule, ATimedStepOverlapsOperationsAndFaultsThatArePlannedToLast) {
    const std::string kill = ", { kind = 'kill', at = '2s' }";
    EXPECT_FALSE(last_waits("{ kind = 'decommission' }" + kill));
    EXPECT_FALSE(last_waits("{ kind = 'decommission' }, { kind = 'pause' }" + kill));
    EXPECT_FALSE(last_waits("{ kind = 'pause', duration = '3s' }" + kill));
    EXPECT_FALSE(
        last_waits("{ kind = 'term', target = 'all', in_turn = true, duration = '1s' }" + kill));
    EXPECT_FALSE(last_waits("{ kind = 'pause', duration = '2s' }, { kind = 'term' }" + kill));
}

TEST(StepSchedule, ATimedStepWaitsForARecoveryAndForItsOwnRepetitions) {
    EXPECT_TRUE(last_waits("{ kind = 'pause', duration = '2s' }, { kind = 'kill', at = '2s' }"));
    EXPECT_TRUE(last_waits("{ kind = 'recycle', at = '0s', every = '1ms', times = 2 }"));
}

// Runs the steps, and returns their names in the order in which they ended.  The step "long" ends
// only after the step "short", so a scheduler that does not overlap the two never returns.
std::vector<std::string> ends_of(const std::string& faults, const std::string& failing = "") {
    const ResilienceScenario scenario = scenario_with(faults);
    std::vector<std::string> ends;
    std::latch short_has_ended(1);
    std::mutex mutex;
    StepThreads threads;
    const auto run_step = [&](const FaultPlan& plan, const StepTurn& turn) {
        turn.on_progress();
        if (plan.name == "long") unlocked(&mutex, [&] { short_has_ended.wait(); });
        if (plan.name == "short") short_has_ended.count_down();
        ends.push_back(plan.name);
        return plan.name != failing;
    };
    const std::lock_guard lock(mutex);
    StepScheduler({scenario, 3, machine_clock(), threads, mutex, run_step})
        .run(machine_clock().monotonic_ns());
    return ends;
}

TEST(StepScheduler, AStepRunsDuringTheStepThatItNames) {
    EXPECT_THAT(ends_of("{ kind = 'kill', name = 'short', during = 'long' }, "
                        "{ kind = 'kill', name = 'first' }, { kind = 'pause', name = 'long' }, "
                        "{ kind = 'kill', name = 'last' }"),
                ElementsAre("first", "short", "long", "last"));
}

TEST(StepScheduler, ATimedStepRunsWhileAnOperationWaits) {
    EXPECT_THAT(ends_of("{ kind = 'recycle', name = 'long' }, "
                        "{ kind = 'kill', name = 'short', at = '1ms' }"),
                ElementsAre("short", "long"));
}

TEST(StepScheduler, AFailureEndsTheWaitForLaterSteps) {
    EXPECT_THAT(ends_of("{ kind = 'recycle', name = 'a' }, { kind = 'kill', at = '10h' }", "a"),
                ElementsAre("a"));
}

}  // namespace
}  // namespace walrus::harness
