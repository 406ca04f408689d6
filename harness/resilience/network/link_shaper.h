// Caps the rate at which a node sends, over all its connections together, with a token bucket.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "harness/resilience/network/network.h"

namespace walrus::harness {

struct LinkCap {
    std::uint64_t bytes_per_s = 0;  // It includes packet headers.
    bool includes_clients = false;  // Otherwise the cap applies only to traffic to other nodes.

    bool operator==(const LinkCap&) const = default;
};

struct LinkCounts {
    std::uint64_t bytes = 0;
    std::uint64_t waits = 0;  // How often the link was full.
};

// Used by the thread that created the network, which must consist of namespaces and outlive it.
class LinkShaper {
public:
    explicit LinkShaper(Network& network, std::string device = "eth0")
        : network_(network), device_(std::move(device)) {}

    // A link can have several caps.  The lowest one applies.
    Status add_cap(Party node, const LinkCap& cap);
    Status remove_cap(Party node, const LinkCap& cap);
    // Returns the totals since the node's first cap.
    Result<LinkCounts> counts(Party node);

private:
    // Runs the tc commands in `setup`, and configures the node's lowest cap.
    Status apply(Party node, const std::string& setup);

    Network& network_;
    const std::string device_;
    std::map<Party, std::vector<LinkCap>> caps_;  // A node has an entry once its queue exists.
};

}  // namespace walrus::harness
