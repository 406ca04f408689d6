// The verbs of `cluster` that change something.
#pragma once

#include "walrus/client/cli/context.h"

namespace CLI {
class App;
}

namespace walrus::client {

void add_cluster_operations(CLI::App& noun, Context& context);

}  // namespace walrus::client
