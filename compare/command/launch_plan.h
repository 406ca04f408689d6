// Replaces the placeholders in a driver's settings.  It has no side effects of its own.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "compare/command/command_options.h"
#include "harness/launch/node_group.h"

namespace walrus::compare {

using harness::NodeLaunch;

// The number of each node's named ports.
using NamedPorts = std::map<std::pair<std::uint32_t, std::string>, std::uint16_t>;

struct LaunchPlan {
    NamedPorts ports;
    std::vector<NodeLaunch> nodes;       // Empty if the nodes are already running.
    std::vector<std::string> addresses;  // The address at which clients reach each node.
    // These two are empty for a native client and for a library.
    std::vector<std::string> client;                     // A client that knows all nodes.
    std::vector<std::vector<std::string>> node_clients;  // Clients that know only one node.
};

using PortSource = std::function<Result<std::uint16_t>()>;

// Fails with kInvalidArgument for a command or placeholder that is wrong, and names its setting.
// The plan keeps the ports in `known_ports`, which are those of an earlier plan.
Result<LaunchPlan> make_launch_plan(const CommandOptions& options,
                                    const harness::OpenRequest& request,
                                    const PortSource& next_port, NamedPorts known_ports = {});

}  // namespace walrus::compare
