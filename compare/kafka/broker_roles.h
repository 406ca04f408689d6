// Finds the nodes that have a role, by asking the brokers through the Kafka protocol.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "compare/kafka/kafka_options.h"
#include "harness/launch/node_group.h"

namespace walrus::compare {

// The advertised port of each broker, by its id.
using BrokerPorts = std::map<std::uint32_t, std::int32_t>;

// What the launcher knows beyond the protocol.  Each function may be null.
struct RoleHints {
    // Returns the node with a broker id.  Without it, the broker's port identifies the node.
    std::function<std::optional<std::uint32_t>(std::uint32_t id)> node_of = {};
    // Without it, the controller is the one that the Metadata response names.
    std::function<bool(std::uint32_t node)> is_controller = {};
    // Accepts only a broker that names itself.  During an election, walrusd names another broker.
    bool controller_names_itself = false;
    // Identifies the replicas on brokers that Metadata omits while it considers them to be down.
    BrokerPorts initial_ports = {};
};

// Returns the nodes that have the role for partition 0 of `topic`.  Fails with kTimeout if no
// running broker names a running node for some seconds.
Result<std::vector<std::uint32_t>> find_role(const KafkaOptions& options, harness::NodeGroup& nodes,
                                             const RoleHints& hints, harness::Role role,
                                             const std::string& topic);

// Returns the brokers once every node lists all nodes, and `check`, if set, succeeds for it.  Fails
// with kClosed if a node exits, with kTimeout after the start timeout, and immediately if `check`
// fails with kInvalidArgument.
Result<BrokerPorts> await_cluster(const KafkaOptions& options, harness::NodeGroup& nodes,
                                  const std::function<Status(std::uint32_t node)>& check = {});

}  // namespace walrus::compare
