// The network between real hosts, whose firewalls cut the links (host_firewall.h).
#pragma once

#include <memory>
#include <vector>

#include "harness/resilience/network/network.h"

namespace walrus::harness {

// Creates a firewall table on the host of each place, and checks every link with a probe.  Call it
// when the nodes are ready, so that their ports are known.  Each host deletes its table when its
// lease ends.  Fails with kUnsupported if a host lacks nft, bash or the permission.
Result<std::unique_ptr<Network>> make_host_network(std::vector<NodePlace> places);

}  // namespace walrus::harness
