// walrus-cli cluster version: shows, holds and releases the cluster version.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include "walrus/client/cli/print.h"

namespace walrus::client {

// Returns the broker's /v1/cluster/version document.
Result<Json> read_cluster_version(const Context& context);

// Returns a sentence that explains the state in such a document and gives the next step.
std::string explain_cluster_version(const Json& document);

void add_cluster_version(CLI::App& cluster, Context& context);

}  // namespace walrus::client
