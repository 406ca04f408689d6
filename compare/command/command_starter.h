// Starts the nodes of a driver file again, with the settings that each has by then.
#pragma once

#include <memory>
#include <string>

#include "compare/command/launch_plan.h"
#include "harness/driver/nodes.h"

namespace walrus::compare {

// Returns the settings of one node after `changes`.  A changed `start` replaces `start_of.*` too.
// Fails with kInvalidArgument for a setting that does not belong to a single node's process.
Result<harness::Settings> changed_node_settings(const harness::Settings& settings,
                                                const harness::Settings& changes);

// `group` runs the nodes of `plan`, and must outlive every call.  `path` has the format of PATH.
std::shared_ptr<harness::NodeStarter> make_command_starter(const harness::OpenRequest& request,
                                                           const LaunchPlan& plan,
                                                           const std::string& path,
                                                           harness::NodeGroup& group);

}  // namespace walrus::compare
