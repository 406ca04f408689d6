#include "harness/resilience/explore/operation_choice.h"

#include <fmt/format.h>

#include "harness/scenario/driver_file.h"

namespace walrus::harness {

Result<OperatorPlan> choose_operations(const ResilienceScenario& scenario, const SystemSpec& system,
                                       const ExploreOptions& limits) {
    using Names = std::vector<std::string>;
    if (limits.operations == Names{"none"}) return OperatorPlan{};
    for (const std::string& name : limits.operations)
        if (limits.operations.size() > 1 && (name == "all" || name == "none"))
            return Error{
                Errc::kInvalidArgument,
                fmt::format("--operations: \"{}\" cannot be combined with other operations", name)};
    OperatorPlan plan = scenario.load.operator_plan;
    // Other brokers that speak Kafka's protocol may lack its admin APIs.
    const bool has_admin_apis = system.driver == "walrusd" || system.driver == "kafka";
    if (limits.operations.empty() &&
        (plan.is_active() || !limits.faults.empty() || !has_admin_apis))
        return plan;
    if (!has_admin_apis && !has_kafka_client(system)) {
        return Error{
            Errc::kInvalidArgument,
            fmt::format("--operations: system {} does not use Kafka's protocol", system.name)};
    }
    auto kinds = parse_operations(limits.operations == Names{"all"} ? Names{} : limits.operations);
    if (!kinds) return Error{Errc::kInvalidArgument, "--operations: " + kinds.error().message};
    plan.kinds = std::move(*kinds);
    return plan;
}

std::vector<FaultKind> membership_changes(const ResilienceScenario& scenario,
                                          const SystemSpec& system) {
    std::vector<FaultKind> kinds;
    const std::uint32_t nodes = nodes_of(system);
    if (system.driver != "walrusd" || nodes < least_nodes(FaultKind::kRecycle)) return kinds;
    const std::uint32_t replicas = replicas_of(scenario, system);
    if (replicas >= 3 && durability_of(scenario, system) == Durability::kQuorumDisk)
        kinds.push_back(FaultKind::kWipe);
    // A decommission is rejected if writes would need more brokers than remain.
    const bool may_need_all_replicas = system.settings.contains("topic.min.insync.replicas") ||
                                       system.settings.contains("topic.walrus.ack.quorum");
    if (nodes > replicas || !may_need_all_replicas) kinds.push_back(FaultKind::kRecycle);
    return kinds;
}

}  // namespace walrus::harness
