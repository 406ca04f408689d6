// Strangers: which doors serve whoever reaches them.
#pragma once

#include <string>

#include "walrus/node/config/config.h"
#include "walrus/node/server.h"

namespace walrus::node {

// A line for the log, with what keeps them out; "": from other machines nobody comes unknown.
std::string open_to_strangers(const Config& config, const OpenPorts& ports);

}  // namespace walrus::node
