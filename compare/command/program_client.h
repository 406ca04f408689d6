// A SystemClient that runs the user's client program: one process for each producer and each
// source, and one for the other operations.
#pragma once

#include <memory>

#include "compare/command/launch_plan.h"
#include "compare/command/system_client.h"

namespace walrus::compare {

// The client writes its logs into `request.directory`.
std::unique_ptr<SystemClient> make_program_client(const LaunchPlan& plan,
                                                  const CommandOptions& options,
                                                  const harness::OpenRequest& request);

}  // namespace walrus::compare
