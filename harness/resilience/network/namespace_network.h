// A network of namespaces: one for each node and one for the clients, joined by a bridge.
//
//   clients' namespace                     a node's namespace
//   bridge 10.77.0.254 --- w1 ===veth=== eth0 10.77.0.1
//     |   nft: drops what is in a set of (from, to)
//     +--- w2 ===veth=== ...
//
// The namespaces have no names: they live as long as a process or a descriptor is in them, and
// bridge, pairs and rules with them.  So runs cannot collide, and nothing is left of one that was
// killed, without anybody sweeping.
#pragma once

#include <netinet/in.h>

#include <cstdint>
#include <memory>
#include <string>

#include "harness/resilience/network/network.h"

namespace walrus::harness {

// The UDP port of probes.  It belongs to the echo service, which no node runs.
inline constexpr std::uint16_t kProbePort = 7;

std::string namespace_address(Party party);
sockaddr_in namespace_endpoint(Party party, std::uint16_t port);

// Fails with kUnsupported if this host cannot create such a network.
Status check_namespaces_present();

// kUnsupported: needs root or user namespaces, and the programs ip, nft and nsenter.
Result<std::unique_ptr<Network>> make_namespace_network(std::uint32_t nodes);

}  // namespace walrus::harness
