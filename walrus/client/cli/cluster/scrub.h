// walrus-cli cluster scrub: runs a scrub pass on the brokers and waits for it.
#pragma once

#include <CLI/CLI.hpp>

#include "walrus/client/cli/context.h"

namespace walrus::client {

void add_cluster_scrub(CLI::App& cluster, Context& context);

}  // namespace walrus::client
