// The verbs of `cluster` that change something.
#pragma once

#include "walrus/client/cli/context.h"
#include "walrus/client/cli/print.h"

namespace CLI {
class App;
}

namespace walrus::client {

void add_cluster_operations(CLI::App& noun, Context& context);

// Sends an operation to the admin listener, and returns the response.  Operations are safe to
// repeat, so it repeats one that outlasts its request, until --timeout.
Result<Json> post_operation(const Context& context, const std::string& path);

}  // namespace walrus::client
