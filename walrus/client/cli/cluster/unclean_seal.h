// The subcommand `cluster unclean-seal`, which shows the records that it discards before it asks.
#pragma once

#include "walrus/client/cli/context.h"

namespace CLI {  // NOLINT(readability-identifier-naming)
class App;
}

namespace walrus::client {

void add_cluster_unclean_seal(CLI::App& cluster, Context& context);

}  // namespace walrus::client
