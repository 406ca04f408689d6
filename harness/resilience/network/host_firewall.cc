#include "harness/resilience/network/host_firewall.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <sstream>

namespace walrus::harness {
namespace {

std::string chain_of(Link link) {
    return fmt::format("{}_to_{}", party_name(link.from), party_name(link.to));
}

std::vector<Link> links_filtered_by(Party node, std::uint32_t nodes) {
    std::vector<Link> links = all_links(nodes);
    std::erase_if(links, [&](Link link) { return filtering_node(link) != node; });
    return links;
}

// Returns a rule that sends the packets of `match` that use one of `ports` to the link's chain.
std::string port_rule(const std::string& match, std::string_view side,
                      const std::set<std::uint16_t>& ports, Link link) {
    if (ports.empty()) return "";
    return fmt::format("{} meta l4proto {{ tcp, udp }} th {} {{ {} }} goto {}\n", match, side,
                       fmt::join(ports, ", "), chain_of(link));
}

}  // namespace

std::string firewall_rules(const FirewallPlan& plan, Party node) {
    const FirewallNode& own = plan.nodes[node];
    const auto nodes = static_cast<std::uint32_t>(plan.nodes.size());
    const std::string probe = fmt::format("udp dport {}", plan.probe_port);
    const std::string client_probe = fmt::format("ip daddr {} {}", own.client_address, probe);
    std::string chains;
    for (const Link link : links_filtered_by(node, nodes)) {
        // The harness's address may mean another machine to the host, so that probe never leaves.
        const std::string passed = link.to == kClients ? client_probe + " drop\n" : "";
        chains += fmt::format(
            "counter {0}_passed {{ }}\ncounter {0}_dropped {{ }}\nchain {0} {{\n"
            "counter name {0}_{1}\n{2}}}\n",
            chain_of(link), plan.cut.contains(link) ? "dropped drop" : "passed", passed);
    }
    std::string input = "iif lo accept\n";
    std::string output = "oif lo accept\n";
    for (Party peer = 0; peer < nodes; ++peer) {
        if (peer == node) continue;
        const std::string from = "ip saddr " + plan.nodes[peer].address;
        input += port_rule(from, "dport", own.ports, {peer, node});
        input += port_rule(from, "sport", plan.nodes[peer].ports, {peer, node});
        input += fmt::format("{} {} goto {}\n", from, probe, chain_of({peer, node}));
        output += fmt::format("ip daddr {} accept\n", plan.nodes[peer].address);
    }
    const std::string to_node = "ip daddr " + own.address;
    input += port_rule(to_node, "dport", own.ports, {kClients, node});
    input += fmt::format("{} {} goto {}\n", to_node, probe, chain_of({kClients, node}));
    output += port_rule("ip saddr " + own.address, "sport", own.ports, {node, kClients});
    output += fmt::format("{} goto {}\n", client_probe, chain_of({node, kClients}));
    return fmt::format(
        "flush table ip $table\ntable ip $table {{\n{}"
        "chain from_network {{\ntype filter hook input priority -300;\n{}}}\n"
        "chain to_network {{\ntype filter hook output priority -300;\n{}}}\n}}\n",
        chains, input, output);
}

std::map<Link, LinkCounters> parse_link_counters(const std::string& listing, std::uint32_t nodes,
                                                 Party node) {
    // Each counter reads: counter NAME { packets 1 bytes 29 }
    std::map<std::string, std::pair<std::uint64_t, std::uint64_t>> by_name;
    std::istringstream words(listing);
    for (std::string word, name; words >> word;) {
        if (word == "counter") words >> name;
        if (word == "packets") words >> by_name[name].first;
        if (word == "bytes") words >> by_name[name].second;
    }
    std::map<Link, LinkCounters> counters;
    for (const Link link : links_filtered_by(node, nodes)) {
        const auto [packets, bytes] = by_name[chain_of(link) + "_passed"];
        counters[link] = {.passed_packets = packets,
                          .passed_bytes = bytes,
                          .dropped_packets = by_name[chain_of(link) + "_dropped"].first};
    }
    return counters;
}

}  // namespace walrus::harness
