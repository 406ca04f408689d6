// walrus-cli quotas: the quotas of users and client ids that the cluster stores.
#pragma once

#include <CLI/CLI.hpp>
#include <map>
#include <string>
#include <utility>

#include "walrus/client/cli/context.h"
#include "walrus/client/cli/print.h"

namespace walrus::client {

// A user and a client id.  "" stands for a missing part, and "*" for the default.
using QuotaOwner = std::pair<std::string, std::string>;

// Returns the quotas of each entity, as an object with keys such as "producer_byte_rate".
Result<std::map<QuotaOwner, Json>> read_quotas(const Context& context);

// Adds the subcommand that sets quotas to `parent`.  It exists as `quotas set` and `users limit`.
void add_set_quotas(CLI::App& parent, const std::string& name, const std::string& help,
                    Context& context);

}  // namespace walrus::client
