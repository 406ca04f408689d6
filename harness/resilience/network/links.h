// Links: who reaches whom, and the sets of links that faults cut.  Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace walrus::harness {

// A node by its number, or the clients: the harness' own side.
using Party = std::uint32_t;
inline constexpr Party kClients = UINT32_MAX;
// "n1" for node 0, "clients".
std::string party_name(Party party);

// The way from one to another; the way back is another link.
struct Link {
    Party from = 0;
    Party to = 0;
    auto operator<=>(const Link&) const = default;
};
// "n1->n2, n1->clients"; more than `kMostNamedLinks` are counted.
inline constexpr std::size_t kMostNamedLinks = 6;
std::string links_text(std::span<const Link> links);

// Of `nodes` nodes and the clients; what is returned is sorted.
std::vector<Link> all_links(std::uint32_t nodes);
// The node from everybody, its clients too.
std::vector<Link> isolating(Party node, std::uint32_t nodes);
// The node from all other nodes; clients reach everybody.
std::vector<Link> cutting_peers(Party node, std::uint32_t nodes);
// The node from its clients; its peers reach it.
std::vector<Link> cutting_clients(Party node, std::uint32_t nodes);
// The node and those after it, as many as are no majority, from the others; clients reach
// everybody.
std::vector<Link> halving(Party node, std::uint32_t nodes);
// Returns the links between the nodes of `side` and all other nodes.
std::vector<Link> separating(std::span<const Party> side, std::uint32_t nodes);
// Every node reaches a majority, no two the same one.  Of three nodes: the node and the next one do
// not reach each other, and both reach the third.
std::vector<Link> ringing(Party node, std::uint32_t nodes);
// Nothing that other nodes send reaches the node; or (`outwards`) nothing that it sends them.
std::vector<Link> one_way(Party node, bool outwards, std::uint32_t nodes);

}  // namespace walrus::harness
