#include "harness/scenario/fault_toml.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>

#include "harness/driver/command_template.h"
#include "harness/driver/external_cluster.h"
#include "harness/driver/settings.h"
#include "harness/scenario/names.h"
#include "harness/scenario/workload_toml.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr std::array kTargetRoles = {Role::kLeader, Role::kFollower, Role::kController, Role::kAll};
constexpr std::uint64_t kMaxClockOffsetNs = 87'600ULL * 3600 * 1'000'000'000;  // Ten years.

// Returns an error for a command that cannot be expanded with the placeholders that it will get.
Status check_fault_command(const FaultPlan& plan, const char* key, const std::string& command,
                           bool is_external) {
    Settings values;
    if (plan.has_target) values = {{"node", ""}};
    if (plan.has_target && !is_external)
        values.insert({{"address", ""}, {"data", ""}, {"pid", ""}});
    const auto words = expand_command(command, values);
    if (words) return {};
    return Error{Errc::kInvalidArgument, fmt::format("{} of the fault on line {}: {}", key,
                                                     plan.line, words.error().message)};
}

}  // namespace

std::optional<std::uint32_t> node_index(std::string_view name) {
    const auto number = name.starts_with('n') ? parse_number<std::uint32_t>(name.substr(1)) : 0;
    if (!number || *number == 0) return std::nullopt;
    return *number - 1;
}

void read_fault_target(TomlTable& table, FaultPlan& plan) {
    const bool is_command = plan.kind == FaultKind::kCommand;
    plan.has_target = plan.kind != FaultKind::kLoadBurst && (table.has("target") || !is_command);
    const Role except =
        enumerator(table, "except", Role::kLeader,
                   std::array{Role::kLeader, Role::kFollower, Role::kController}, role_name);
    if (table.has("except")) plan.except = except;
    if (table.is_list("target")) {
        plan.nodes = table.texts("target");
        if (plan.nodes.empty()) table.problem("target", "must name at least one node");
        if (std::set(plan.nodes.begin(), plan.nodes.end()).size() < plan.nodes.size()) {
            table.problem("target", "names a node twice");
        }
        return;
    }
    const std::string name = table.text("target", "leader");
    if (node_index(name) || (is_command && find_named(kTargetRoles, role_name, name) == nullptr)) {
        plan.nodes = {name};
    } else {
        plan.target = enumerator(table, "target", plan.target, kTargetRoles, role_name);
    }
}

void read_clock_fault(TomlTable& table, FaultPlan& plan) {
    if (!is_clock_fault(plan.kind)) return;
    const std::string text = table.text("offset", "");
    const bool is_negative = text.starts_with('-');
    const auto size_ns =
        parse_duration_ns(text.substr(is_negative || text.starts_with('+') ? 1 : 0));
    if (!size_ns || *size_ns < 1'000'000 || *size_ns > kMaxClockOffsetNs) {
        return table.problem("offset",
                             "must be a duration from 1 ms to 87600h, such as \"30s\" or \"-2h\"");
    }
    plan.clock_offset_ns = static_cast<std::int64_t>(*size_ns) * (is_negative ? -1 : 1);
}

void read_connection_fault(TomlTable& table, NetworkKind network, FaultPlan& plan) {
    if (plan.kind != FaultKind::kDelayConnection) return;
    if (network != NetworkKind::kProxy) {
        table.problem("kind", "delay-connection needs network = \"proxy\" at the top level");
    }
    for (const std::string& word : split_words(table.text("match", ""))) {
        std::uint8_t byte = 0;
        const char* end = word.data() + word.size();
        if (word == "??") {
            plan.match.emplace_back();
        } else if (word.size() == 2 && std::from_chars(word.data(), end, byte, 16).ptr == end) {
            plan.match.emplace_back(byte);
        } else {
            return table.problem("match",
                                 "must be hexadecimal bytes with spaces between them, and "
                                 "?? for any byte, such as \"?? ?? 00 1a\"");
        }
    }
}

void read_command_fault(TomlTable& table, FaultPlan& plan) {
    if (plan.kind != FaultKind::kCommand) return;
    plan.inject_command = table.required_text("inject");
    plan.heal_command = table.required_text("heal");
    plan.verify_command = table.text("verify", "");
    plan.is_setup = table.flag("setup", false);
    if (plan.is_setup && table.has("verify"))
        table.problem("verify", "cannot be combined with setup = true, which checks no effect");
    plan.command_timeout_ns = table.duration_ns("timeout", 60'000'000'000);
}

void read_load_burst(TomlTable& table, FaultPlan& plan) {
    if (plan.kind != FaultKind::kLoadBurst) return;
    plan.load_factor = table.count("factor", plan.load_factor, 2, 1'000);
    if (table.has("target") && plan.target != Role::kAll) {
        table.problem("target", "can only be \"all\", because a burst reaches all partitions");
    }
}

void read_rolling_restart(TomlTable& table, FaultPlan& plan) {
    if (plan.kind != FaultKind::kRollingRestart) return;
    if (!table.has("target")) plan.target = Role::kAll;
    plan.in_turn = true;
    plan.duration_ns = 0;
    plan.prefers_may_stop = !table.has("await_may_stop");
    plan.changes = table.settings("settings");
    if (table.flag("lasts", false))
        table.problem("lasts",
                      "does not apply, because each node is started before the next stops");
}

void read_step_order(TomlTable& table, FaultPlan& plan) {
    plan.name = table.text("name", "");
    plan.during = table.text("during", "");
    if (table.has("during") && plan.during.empty())
        table.problem("during", "must be the name of another [[fault]]");
    plan.has_at = table.has("at");
    if (plan.kind == FaultKind::kDecommission ||
        (plan.kind == FaultKind::kCommand && !table.has("duration"))) {
        plan.end = StepEnd::kInjected;
    } else if (plan.kind == FaultKind::kRecycle || plan.kind == FaultKind::kWipe ||
               plan.kind == FaultKind::kRollingRestart) {
        plan.end = StepEnd::kHealed;
    }
}

void check_step_names(const std::vector<FaultPlan>& plans, Problems& problems) {
    const auto named = [&](const std::string& name) -> const FaultPlan* {
        const auto found = std::ranges::find(plans, name, &FaultPlan::name);
        return name.empty() || found == plans.end() ? nullptr : &*found;
    };
    for (const FaultPlan& plan : plans) {
        if (!plan.name.empty() && named(plan.name) != &plan) {
            problems.add(plan.line,
                         fmt::format("[[fault]]: name: the fault on line {} is already called "
                                     "\"{}\"; choose another name",
                                     named(plan.name)->line, plan.name));
        }
        const FaultPlan* outer = named(plan.during);
        if (!plan.during.empty() && outer == nullptr) {
            problems.add(plan.line, fmt::format("[[fault]]: during: no fault is called \"{0}\"; "
                                                "set name = \"{0}\" in another [[fault]]",
                                                plan.during));
        }
        for (std::size_t depth = 0; outer != nullptr && depth < plans.size(); ++depth)
            outer = named(outer->during);
        if (outer != nullptr) {
            problems.add(plan.line,
                         fmt::format("[[fault]]: during: \"{}\" never begins, because the faults "
                                     "name each other in a cycle; remove one during",
                                     plan.during));
        }
    }
}

void read_operator(const toml::table* node, OperatorPlan& plan, Problems& problems) {
    if (node == nullptr) return;
    TomlTable table(*node, "[operator]", problems);
    plan.every_ns = table.duration_ns("every", plan.every_ns);
    if (plan.every_ns < 1'000'000) table.problem("every", "must be at least 1ms");
    const std::vector<std::string> names = table.texts("operations");
    if (table.has("operations") && names.empty())
        table.problem("operations", "must name at least one operation");
    if (auto kinds = parse_operations(names)) {
        plan.kinds = std::move(*kinds);
    } else {
        table.problem("operations", kinds.error().message);
    }
    table.finish();
}

Status check_changes_against(const FaultPlan& plan, const SystemSpec& system,
                             const Driver& driver) {
    if (plan.changes.empty()) return {};
    const Status checked = driver.check_changes(system.settings, plan.changes);
    if (checked) return {};
    return Error{Errc::kInvalidArgument,
                 fmt::format("settings of the rolling-restart on line {}: {}", plan.line,
                             checked.error().message)};
}

Status check_fault_against(const FaultPlan& plan, const SystemSpec& system) {
    const bool is_external = !external_address(system.settings).empty();
    if (plan.kind == FaultKind::kCommand) {
        WALRUS_RETURN_IF_ERROR(
            check_fault_command(plan, "inject", plan.inject_command, is_external));
        WALRUS_RETURN_IF_ERROR(check_fault_command(plan, "heal", plan.heal_command, is_external));
        if (!plan.verify_command.empty()) {
            WALRUS_RETURN_IF_ERROR(
                check_fault_command(plan, "verify", plan.verify_command, is_external));
        }
        if (is_external && plan.has_target && (plan.nodes.empty() || plan.except)) {
            return Error{
                Errc::kInvalidArgument,
                fmt::format("the fault on line {} targets a role, but the harness does not "
                            "know the nodes of a running cluster; list their names",
                            plan.line)};
        }
    }
    if (is_external && plan.kind != FaultKind::kCommand && plan.kind != FaultKind::kLoadBurst) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("cannot inject the {} on line {} into a running cluster, because "
                                 "the harness did not start its brokers; use kind = \"command\", "
                                 "or remove the setting address",
                                 fault_name(plan.kind), plan.line)};
    }
    if (is_external) return {};
    if (plan.kind == FaultKind::kDecommission && system.driver != "walrusd") {
        return Error{Errc::kInvalidArgument,
                     fmt::format("the decommission on line {} needs the driver walrusd; for "
                                 "another system, run its own tool with kind = \"command\"",
                                 plan.line)};
    }
    for (const std::string& name : plan.nodes) {
        if (node_index(name).value_or(UINT32_MAX) < nodes_of(system)) continue;
        return Error{Errc::kInvalidArgument,
                     fmt::format("the fault on line {} targets \"{}\", but the nodes are n1 to n{}",
                                 plan.line, name, nodes_of(system))};
    }
    if (plan.kind == FaultKind::kHalves && plan.nodes.size() >= nodes_of(system)) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("the fault on line {} puts all nodes on one side", plan.line)};
    }
    return {};
}

}  // namespace walrus::harness
