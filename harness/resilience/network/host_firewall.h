// The nftables rules that cut links between real hosts.  These functions are pure.
//
// Each host has one table for the run.  Its rules match only the ports on which the nodes listen,
// so SSH and the hosts' other services are never cut.  A link is filtered on the host that it leads
// to.  The link to the clients is filtered on the node's host, so the harness's machine needs no
// rule.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "harness/resilience/network/links.h"

namespace walrus::harness {

struct FirewallNode {
    std::string address;
    std::string client_address;  // The address from which the harness reaches this node.
    std::set<std::uint16_t> ports = {};
};

struct FirewallPlan {
    std::vector<FirewallNode> nodes = {};
    std::uint16_t probe_port = 0;  // A UDP packet to this port takes a link, like a node's packet.
    std::set<Link> cut = {};
};

// Returns the node on whose host the link is filtered and counted.
inline Party filtering_node(Link link) {
    return link.to == kClients ? link.from : link.to;
}

// Returns the nft commands that replace the rules of a node's host in one transaction, and keep its
// counters.  They name the table as $table, and fail if it does not exist.
std::string firewall_rules(const FirewallPlan& plan, Party node);

struct LinkCounters {
    std::uint64_t passed_packets = 0;
    std::uint64_t passed_bytes = 0;
    std::uint64_t dropped_packets = 0;
};

// Returns the counters of a node's host from the output of `nft list counters`.
std::map<Link, LinkCounters> parse_link_counters(const std::string& listing, std::uint32_t nodes,
                                                 Party node);

}  // namespace walrus::harness
