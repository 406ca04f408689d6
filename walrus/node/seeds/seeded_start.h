// Starts a broker that has the setting `seeds`.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "walrus/node/server.h"

namespace walrus::node {

// Takes node_id from the data directory or from the seeds, and calls Server::start().  It waits for
// the seeds without a deadline, and reports the reason through `events.troubled`.  It sets node_id
// and join in `resolved`, and then calls `on_identity`.  Returns null if SIGTERM or SIGINT ends the
// wait.  The errors are those of Server::start().
Result<std::unique_ptr<Server>> start_from_seeds(ResolvedConfig& resolved, Platform& platform,
                                                 const ServerEvents& events,
                                                 const std::function<void()>& on_identity);

// Runs a seed registry instead of a broker, until SIGTERM or SIGINT.
Status run_seed_registry(const Config& config, const std::function<void()>& on_ready);

}  // namespace walrus::node
