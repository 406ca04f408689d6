// `walrus-cli cluster object-store` and `walrus-cli cluster checkpoint`.
#pragma once

#include <CLI/CLI.hpp>

#include "walrus/client/cli/context.h"

namespace walrus::client {

void add_cluster_object_store(CLI::App& cluster, Context& context);

}  // namespace walrus::client
