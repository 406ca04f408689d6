#include "compare/kafka/broker_roles.h"

#include <fmt/format.h>

#include <numeric>

#include "compare/kafka/cluster_view.h"
#include "compare/kafka/wait_until.h"

namespace walrus::compare {
namespace {

using harness::Role;
using NodeList = std::vector<std::uint32_t>;

constexpr std::uint64_t kFindRoleNs = 15'000'000'000;
constexpr std::uint64_t kMetadataTimeoutMs = 1'500;

// The nodes of a group never share a port, and a broker may advertise a name for its host.
std::optional<std::uint32_t> node_by_port(const harness::NodeGroup& nodes, const ClusterView& view,
                                          std::uint32_t id) {
    const auto port = view.ports.find(id);
    for (std::uint32_t node = 0; port != view.ports.end() && node < nodes.count(); ++node) {
        if (nodes.facts(node).address.ends_with(fmt::format(":{}", port->second))) return node;
    }
    return std::nullopt;
}

// Uses the first view in which the role belongs to a running node, because the others are stale.
Result<NodeList> find_role_once(const KafkaOptions& options, harness::NodeGroup& nodes,
                                const RoleHints& hints, Role role, const std::string& topic) {
    Error last{Errc::kTimeout, "no broker is running"};
    for (std::uint32_t i = 0; i < nodes.count(); ++i) {
        if (!nodes.check_alive(i)) continue;
        if (role == Role::kController && hints.is_controller) {
            if (hints.is_controller(i)) return NodeList{i};
            last = Error{Errc::kTimeout, "no running node is the active controller"};
            continue;
        }
        auto view = ask_server(options, nodes.facts(i).address, topic, kMetadataTimeoutMs);
        if (!view) {
            last = view.error();
            continue;
        }
        view->ports.insert(hints.initial_ports.begin(), hints.initial_ports.end());
        const auto node_of = [&](std::uint32_t id) {
            return hints.node_of ? hints.node_of(id) : node_by_port(nodes, *view, id);
        };
        const std::uint32_t id = role == Role::kController ? view->controller : view->leader;
        const auto one = node_of(id);
        const bool is_unconfirmed =
            role == Role::kController && hints.controller_names_itself && one != i;
        if (!one || is_unconfirmed || !nodes.check_alive(*one)) {
            last = Error{Errc::kTimeout,
                         fmt::format("n{} knows no running {}", i + 1, harness::role_name(role))};
            continue;
        }
        if (role != Role::kFollower) return NodeList{*one};
        NodeList followers;
        for (const std::uint32_t replica : view->replicas) {
            const auto node = replica == id ? std::nullopt : node_of(replica);
            if (node) followers.push_back(*node);
        }
        return followers;
    }
    return last;
}

// Returns why the node is not a member of the whole cluster yet, or "".  Stores the brokers that
// the node lists in `ports`.
std::string why_not_joined(const KafkaOptions& options, const harness::NodeGroup& nodes,
                           std::uint32_t node, BrokerPorts& ports) {
    const harness::NodeFacts facts = nodes.facts(node);
    const auto view = ask_server(options, facts.address, "", kMetadataTimeoutMs);
    if (!view) return view.error().message;
    ports = view->ports;
    if (view->ports.size() == nodes.count()) return "";
    return fmt::format("{} lists {} brokers", facts.name, view->ports.size());
}

}  // namespace

Result<NodeList> find_role(const KafkaOptions& options, harness::NodeGroup& nodes,
                           const RoleHints& hints, Role role, const std::string& topic) {
    NodeList all(nodes.count());
    std::iota(all.begin(), all.end(), 0);
    if (role == Role::kAll) return all;
    if (all.size() == 1) return role == Role::kFollower ? NodeList{} : all;
    Result<NodeList> found = Error{Errc::kTimeout, "no broker is running"};
    wait_until(kFindRoleNs, [&] {
        found = find_role_once(options, nodes, hints, role, topic);
        return found.has_value();
    });
    return found;
}

Result<BrokerPorts> await_cluster(const KafkaOptions& options, harness::NodeGroup& nodes,
                                  const std::function<Status(std::uint32_t)>& check) {
    std::string problem;
    BrokerPorts ports;
    Status checked;
    const auto is_final = [&] {
        return !checked && checked.error().code == Errc::kInvalidArgument;
    };
    wait_until(options.start_timeout_ms * 1'000'000, [&] {
        problem.clear();
        for (std::uint32_t node = 0; node < nodes.count() && problem.empty(); ++node) {
            problem = why_not_joined(options, nodes, node, ports);
            if (!problem.empty() || !check) continue;
            checked = check(node);
            if (!checked) problem = checked.error().message;
        }
        return problem.empty() || is_final() || !nodes.check_alive();
    });
    WALRUS_RETURN_IF_ERROR(nodes.check_alive());
    if (is_final()) return checked.error();
    if (problem.empty()) return ports;
    return Error{
        Errc::kTimeout,
        fmt::format("the {} brokers did not form a cluster within {} s ({}); see server.log "
                    "in their directories, or increase the setting start_timeout",
                    nodes.count(), options.start_timeout_ms / 1000, problem)};
}

}  // namespace walrus::compare
