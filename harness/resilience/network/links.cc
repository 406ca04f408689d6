#include "harness/resilience/network/links.h"

#include <fmt/format.h>

#include <algorithm>

namespace walrus::harness {
namespace {

// Both ways.
void add_pair(std::vector<Link>& links, Party a, Party b) {
    links.push_back({a, b});
    links.push_back({b, a});
}

std::vector<Link> sorted(std::vector<Link> links) {
    std::ranges::sort(links);
    return links;
}

std::vector<Party> others(Party node, std::uint32_t nodes) {
    std::vector<Party> all;
    for (Party other = 0; other < nodes; ++other) {
        if (other != node) all.push_back(other);
    }
    return all;
}

}  // namespace

std::string party_name(Party party) {
    return party == kClients ? "clients" : fmt::format("n{}", party + 1);
}

std::string links_text(std::span<const Link> links) {
    std::string text;
    for (std::size_t i = 0; i < std::min(links.size(), kMostNamedLinks); ++i) {
        if (i > 0) text += ", ";
        text += party_name(links[i].from) + "->" + party_name(links[i].to);
    }
    if (links.size() > kMostNamedLinks) {
        text += fmt::format(" and {} more", links.size() - kMostNamedLinks);
    }
    return text;
}

std::vector<Link> all_links(std::uint32_t nodes) {
    std::vector<Link> links;
    for (Party node = 0; node < nodes; ++node) {
        for (const Party other : others(node, nodes)) links.push_back({node, other});
        add_pair(links, node, kClients);
    }
    return sorted(std::move(links));
}

std::vector<Link> isolating(Party node, std::uint32_t nodes) {
    std::vector<Link> links = cutting_peers(node, nodes);
    add_pair(links, node, kClients);
    return sorted(std::move(links));
}

std::vector<Link> cutting_peers(Party node, std::uint32_t nodes) {
    std::vector<Link> links;
    for (const Party other : others(node, nodes)) add_pair(links, node, other);
    return sorted(std::move(links));
}

std::vector<Link> cutting_clients(Party node, std::uint32_t) {
    std::vector<Link> links;
    add_pair(links, node, kClients);
    return sorted(std::move(links));
}

std::vector<Link> halving(Party node, std::uint32_t nodes) {
    std::vector<Party> minority;
    for (std::uint32_t i = 0; i < std::max((nodes - 1) / 2, 1U); ++i) {
        minority.push_back((node + i) % nodes);
    }
    return separating(minority, nodes);
}

std::vector<Link> separating(std::span<const Party> side, std::uint32_t nodes) {
    std::vector<Link> links;
    for (const Party inside : side) {
        for (Party other = 0; other < nodes; ++other) {
            if (std::ranges::count(side, other) == 0) add_pair(links, inside, other);
        }
    }
    return sorted(std::move(links));
}

std::vector<Link> ringing(Party node, std::uint32_t nodes) {
    std::vector<Link> links;
    if (nodes == 3) {
        add_pair(links, node, (node + 1) % nodes);
        return sorted(std::move(links));
    }
    // With itself and `reach` neighbours on each side a node sees a majority.
    const std::uint32_t reach = (nodes / 2 + 1) / 2;
    for (Party a = 0; a < nodes; ++a) {
        for (Party b = a + 1; b < nodes; ++b) {
            const std::uint32_t apart = std::min(b - a, nodes - (b - a));
            if (apart > reach) add_pair(links, a, b);
        }
    }
    return sorted(std::move(links));
}

std::vector<Link> one_way(Party node, bool outwards, std::uint32_t nodes) {
    std::vector<Link> links;
    for (const Party other : others(node, nodes)) {
        links.push_back(outwards ? Link{node, other} : Link{other, node});
    }
    return sorted(std::move(links));
}

}  // namespace walrus::harness
