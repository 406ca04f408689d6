// A SystemClient that runs the user's client program: one process for each producer and each
// source, and one for the other operations.  With a library, they all share the adapter's process.
#pragma once

#include <memory>

#include "compare/command/launch_plan.h"
#include "compare/command/library_link.h"
#include "compare/command/system_client.h"

namespace walrus::compare {

// The client writes its logs into `request.directory`.  `library` is null for a server, and
// otherwise must outlive the client.
std::unique_ptr<SystemClient> make_program_client(const LaunchPlan& plan,
                                                  const CommandOptions& options,
                                                  const harness::OpenRequest& request,
                                                  LibraryLink* library);

}  // namespace walrus::compare
