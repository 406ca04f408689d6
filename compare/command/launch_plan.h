// Replaces the placeholders in a driver's settings.  It has no side effects of its own.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "compare/command/command_options.h"
#include "harness/driver/node_place.h"

namespace walrus::compare {

struct NodeLaunch {
    std::string name;       // "n1".
    std::string directory;  // It holds the configuration files and the log.
    std::string data;
    harness::NodePlace place;
    std::vector<std::string> arguments = {};
    std::vector<std::string> environment = {};  // Each entry is NAME=value.
    harness::Settings config_files = {};
    std::uint16_t ready_port = 0;
    std::vector<std::string> ready_command = {};
};

struct LaunchPlan {
    std::vector<NodeLaunch> nodes;       // Empty if the nodes are already running.
    std::vector<std::string> addresses;  // The address at which clients reach each node.
    // These two are empty if a native client is used.
    std::vector<std::string> client;                     // A client that knows all nodes.
    std::vector<std::vector<std::string>> node_clients;  // Clients that know only one node.
};

using PortSource = std::function<Result<std::uint16_t>()>;

// Fails with kInvalidArgument for a command or placeholder that is wrong, and names its setting.
Result<LaunchPlan> make_launch_plan(const CommandOptions& options,
                                    const harness::OpenRequest& request,
                                    const PortSource& next_port);

}  // namespace walrus::compare
