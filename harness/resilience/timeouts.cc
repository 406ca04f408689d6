#include "harness/resilience/timeouts.h"

#include <algorithm>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

// Returns how often the step that `plan` happens during is carried out, or 1 if there is none.
std::uint64_t rounds_of(const ResilienceScenario& scenario, const FaultPlan& plan) {
    if (plan.during.empty()) return 1;
    const FaultPlan& outer = *std::ranges::find(scenario.faults, plan.during, &FaultPlan::name);
    return outer.times * rounds_of(scenario, outer);
}

}  // namespace

std::uint64_t restart_timeout_ms(const ResilienceScenario& scenario, const std::string& system) {
    std::uint64_t timeout_ns = scenario.check.recovery_timeout_ns;
    const auto spec = std::ranges::find(scenario.systems, system, &SystemSpec::name);
    if (spec != scenario.systems.end()) {
        timeout_ns =
            std::max(timeout_ns, SettingsReader(spec->settings).duration_ns("start_timeout", 0));
    }
    return std::max(timeout_ns * scenario.check.timeout_multiplier,
                    scenario.check.recovered_within_ns) /
           1'000'000;
}

std::uint64_t write_timeout_ns(const ResilienceCheck& check) {
    return std::max({check.recovery_timeout_ns * check.timeout_multiplier,
                     check.first_ack_within_ns, check.recovered_within_ns});
}

std::uint64_t worker_timeout_ms(const ResilienceScenario& scenario, const SystemSpec& system,
                                std::uint64_t slack_ms) {
    const ResiliencePhases& phases = scenario.phases;
    const std::uint64_t nodes = nodes_of(system);
    std::uint64_t total_ns = phases.warm_up_ns + phases.steady_ns + phases.fault_ns +
                             phases.healed_ns + scenario.load.settle_ns +
                             write_timeout_ns(scenario.check);
    if (scenario.check.availability) total_ns += write_timeout_ns(scenario.check);  // The warm-up.
    // The final read through each node can time out, and so can the consumers.
    total_ns += (nodes + 1) * SettingsReader(system.settings).duration_ns("client_timeout", 0);
    std::uint64_t starts = nodes + 1;  // Creating the topics has the same timeout as a start.
    // After the final crash, the nodes start again, and the records and the offsets are read back.
    starts += nodes;
    total_ns += (scenario.load.is_read_process_write ? 3U : 2U) * write_timeout_ns(scenario.check);
    // The operator's topics are inspected twice, and a failed inspection can take twice as long.
    if (scenario.load.operator_plan.is_active()) total_ns += 3 * write_timeout_ns(scenario.check);
    std::uint64_t last_due_ns = 0;
    for (const DueFault& due : due_faults(scenario)) {
        const FaultPlan& plan = *due.plan;
        const std::uint64_t targets = std::max<std::uint64_t>(nodes, plan.nodes.size());
        std::uint64_t step_ns =
            (plan.verify_command.empty() ? 2 : 4) * targets * plan.command_timeout_ns +
            (plan.in_turn ? targets : 1) * (plan.duration_ns + plan.settle_ns);
        if (plan.after_acks > 0) step_ns += write_timeout_ns(scenario.check);
        if (plan.during.empty()) last_due_ns = std::max(last_due_ns, due.at_ns);
        if (!plan.during.empty()) step_ns += due.at_ns;
        const std::uint64_t rounds = rounds_of(scenario, plan);
        total_ns += rounds * step_ns;
        starts += rounds * (plan.await_may_stop || plan.prefers_may_stop ? 2 * nodes : nodes);
    }
    return (total_ns + last_due_ns) / 1'000'000 +
           starts * restart_timeout_ms(scenario, system.name) +
           slack_ms * scenario.check.timeout_multiplier * (1 + scenario.faults.size());
}

}  // namespace walrus::harness
