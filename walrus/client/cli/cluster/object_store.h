// `walrus-cli cluster object-store` and `walrus-cli cluster checkpoint`.
#pragma once

#include <CLI/CLI.hpp>

#include "walrus/client/cli/print.h"

namespace walrus::client {

void add_cluster_object_store(CLI::App& cluster, Context& context);

// Describes the `last_checkpoint` of /v1/object-store if it is partial, and otherwise returns "".
std::string partial_checkpoint_text(const Json& checkpoint);

}  // namespace walrus::client
