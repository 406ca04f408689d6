#include "harness/resilience/explore/operation_choice.h"

#include <gmock/gmock.h>

namespace walrus::harness {
namespace {

ResilienceScenario scenario_with_driver(const std::string& driver, const std::string& rest = "") {
    return *parse_resilience(
        "name = 'x'\nload.durability = 'quorum-disk'\n[[system]]\nname = 's'\n"
        "driver = '" +
            driver + "'\n" + rest,
        "x.toml");
}

Result<OperatorPlan> chosen_operations(const std::string& driver, std::vector<std::string> faults,
                                       std::vector<std::string> operations) {
    const ResilienceScenario scenario = scenario_with_driver(driver);
    ExploreOptions limits;
    limits.faults = std::move(faults);
    limits.operations = std::move(operations);
    return choose_operations(scenario, scenario.systems.front(), limits);
}

TEST(OperationChoice, BrokersGetEveryOperationUnlessTheUserChooses) {
    EXPECT_EQ(chosen_operations("walrusd", {}, {})->kinds.size(), kOperationNames.size());
    EXPECT_TRUE(chosen_operations("kafka", {"kill"}, {"all"})->is_active());
    EXPECT_FALSE(chosen_operations("walrusd", {"kill"}, {})->is_active());
    EXPECT_FALSE(chosen_operations("walrusd", {}, {"none"})->is_active());
    EXPECT_FALSE(chosen_operations("rocksdb", {}, {})->is_active());
    EXPECT_FALSE(chosen_operations("rocksdb", {}, {"all"}));
    EXPECT_FALSE(chosen_operations("walrusd", {}, {"shrink"}));
}

TEST(OperationChoice, ASavedScenarioHasTheChosenOperations) {
    const std::string table = operator_toml(*chosen_operations("walrusd", {}, {"move", "grow"}));
    EXPECT_THAT(scenario_with_driver("walrusd", table).load.operator_plan.kinds,
                ::testing::ElementsAre(OperationKind::kGrow, OperationKind::kMove));
}

TEST(OperationChoice, BrokersAreReplacedOnlyIfTheOthersCanKeepTheRecords) {
    const auto changes = [](const std::string& settings) {
        const auto scenario = scenario_with_driver("walrusd", "settings = " + settings);
        return membership_changes(scenario, scenario.systems.front());
    };
    EXPECT_TRUE(changes("{ nodes = 2 }").empty());
    EXPECT_EQ(changes("{ nodes = 3 }"), (std::vector{FaultKind::kWipe, FaultKind::kRecycle}));
    EXPECT_EQ(changes("{ nodes = 3, replication = 2 }"), std::vector{FaultKind::kRecycle});
}

}  // namespace
}  // namespace walrus::harness
