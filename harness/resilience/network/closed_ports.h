// A firewall rule that stops the connections of one direction between nodes.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "harness/resilience/network/network.h"

namespace walrus::harness {

// Used by the thread that created the network, which must consist of namespaces.
class ClosedPorts {
public:
    // Drops the packets from each link's `from` to the TCP ports on which its `to` listens now.
    // Connections that `to` opens keep working.  Returns what was closed, after a connection
    // attempt on each link was seen to be dropped.  It may be called once.
    Result<std::string> close(Network& network, std::span<const Link> links);
    // Removes the rule, also after close() has failed.  Returns what the rule dropped.
    Result<std::string> open();

private:
    Result<std::uint64_t> dropped_packets() const;
    // Fails unless an attempt to connect gets no response and the rule drops a packet.
    Status probe(Network& network, Link link, std::uint16_t port) const;

    std::string table_;  // Each rule has its own nft table, so that rules can overlap.
};

}  // namespace walrus::harness
