// Reload: what a running walrusd takes over of a configuration that was read again.
#pragma once

#include <string>

#include "walrus/node/config/config.h"

namespace walrus::node {

struct Reload {
    ResolvedConfig config = {};     // What holds from now on.
    std::string taken = {};         // "log_level = \"debug\", ..."; "": nothing is another.
    std::string need_restart = {};  // Names of settings that are others in the file and stay.
};

// The settings of the log and of TLS for clients are taken over; all others hold until the next
// start.
Reload reload(const ResolvedConfig& running, const ResolvedConfig& read);

}  // namespace walrus::node
