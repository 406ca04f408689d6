// A network of proxies: one before each port of a node, in a thread of this process.
//
// All of it is on 127.0.0.1.  A proxy finds out who has connected by the process that holds the
// other end, so nothing is asked of the systems but to advertise the proxy's port.
#pragma once

#include <cstdint>
#include <memory>

#include "harness/resilience/network/network.h"

namespace walrus::harness {

Result<std::unique_ptr<Network>> make_proxy_network(std::uint32_t nodes);

}  // namespace walrus::harness
