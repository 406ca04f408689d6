// walrus-cli cluster recover: makes the stopped survivors of a lost majority a working cluster.
#pragma once

#include <CLI/CLI.hpp>

#include "walrus/client/cli/context.h"

namespace walrus::client {

void add_cluster_recover(CLI::App& cluster, Context& context);

}  // namespace walrus::client
