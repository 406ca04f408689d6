// walrus-cli quotas: the per-user quotas that the cluster stores.
#pragma once

#include <CLI/CLI.hpp>
#include <cstdint>
#include <map>
#include <string>

#include "walrus/client/cli/context.h"

namespace walrus::client {

// Maps a quota name, such as "producer_byte_rate", to its value.
using Quotas = std::map<std::string, std::uint64_t>;

// Returns the quotas of each user that has any.  The user "*" holds the default quotas.
Result<std::map<std::string, Quotas>> read_quotas(const Context& context);

// Adds the subcommand that sets quotas to `parent`.  It exists as `quotas set` and `users limit`.
void add_set_quotas(CLI::App& parent, const std::string& name, const std::string& help,
                    Context& context);

}  // namespace walrus::client
