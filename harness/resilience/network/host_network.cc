#include "harness/resilience/network/host_network.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <mutex>
#include <sstream>

#include "harness/driver/parallel.h"
#include "harness/driver/ports.h"
#include "harness/hosts/remote_host.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/network/host_firewall.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kProbeTimeoutNs = 10'000'000'000;
constexpr std::uint64_t kResendNs = 1'000'000'000;
constexpr std::uint64_t kProbePollNs = 10'000'000;

// Returns a UDP socket that sends to a host's probe port.
Result<FileDescriptor> probe_socket(const std::string& host, std::uint16_t port) {
    FileDescriptor socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    ::inet_pton(AF_INET, host.c_str(), &address.sin_addr);
    if (::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
        return os_error("reach", host, errno);
    return socket;
}

std::string local_address_of(const FileDescriptor& socket) {
    sockaddr_in address{};
    socklen_t size = sizeof address;
    ::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address), &size);
    std::array<char, INET_ADDRSTRLEN> text{};
    ::inet_ntop(AF_INET, &address.sin_addr, text.data(), text.size());
    return text.data();
}

class HostNetwork final : public Network {
public:
    explicit HostNetwork(std::vector<NodePlace> places) : places_(std::move(places)) {}

    Status build() {
        const auto port = ports_.next();
        if (!port) return port.error();
        plan_.probe_port = *port;
        for (const NodePlace& place : places_) {
            const auto socket = probe_socket(place.host, *port);
            if (!socket) return socket.error();
            plan_.nodes.push_back(
                {.address = place.host, .client_address = local_address_of(*socket)});
            if (plan_.nodes.back().client_address != place.host) continue;
            return Error{Errc::kUnsupported,
                         fmt::format("cannot cut the links of host {}, because the harness runs on "
                                     "it; run the harness on another machine",
                                     place.remote->name())};
        }
        WALRUS_RETURN_IF_ERROR(on_every_host([&](Party node) { return create_table(node); }));
        WALRUS_RETURN_IF_ERROR(learn_ports());
        WALRUS_RETURN_IF_ERROR(write_rules());
        WALRUS_RETURN_IF_ERROR(probe(all_links(nodes())));
        return {};
    }

    NetworkKind kind() const override { return NetworkKind::kHosts; }
    std::uint32_t nodes() const override { return static_cast<std::uint32_t>(places_.size()); }
    NodePlace place(std::uint32_t node) override { return places_[node]; }

    Status set(std::span<const Link> links, const LinkState& state) override {
        if (state.delay_ns > 0 || state.bytes_per_s > 0)
            return Error{Errc::kUnsupported, "the links between hosts cannot be slowed down"};
        if (state.cut) WALRUS_RETURN_IF_ERROR(learn_ports());
        for (const Link link : links) {
            if (state.cut) plan_.cut.insert(link);
            if (!state.cut) plan_.cut.erase(link);
        }
        return write_rules();
    }

    Result<std::vector<bool>> probe(std::span<const Link> links) override {
        auto before = counters();
        if (!before) return std::move(before).error();
        PacedClock& clock = machine_clock();
        const std::uint64_t begin_ns = clock.monotonic_ns();
        std::vector<Link> unseen(links.begin(), links.end());
        for (std::uint64_t resend_ns = begin_ns;;
             clock.wait_until(clock.monotonic_ns() + kProbePollNs)) {
            const std::uint64_t now_ns = clock.monotonic_ns();
            if (now_ns >= resend_ns) {
                WALRUS_RETURN_IF_ERROR(send_probes(unseen));
                resend_ns = clock.monotonic_ns() + kResendNs;
            }
            auto now = counters();
            if (!now) return std::move(now).error();
            std::vector<bool> arrived;
            unseen.clear();
            for (const Link link : links) {
                arrived.push_back((*now)[link].passed_packets > (*before)[link].passed_packets);
                if (!arrived.back() &&
                    (*now)[link].dropped_packets == (*before)[link].dropped_packets)
                    unseen.push_back(link);
            }
            if (unseen.empty()) return arrived;
            if (now_ns < begin_ns + kProbeTimeoutNs) continue;
            return Error{
                Errc::kTimeout,
                fmt::format("no probe to UDP port {} reached the firewall on the links {}; "
                            "let UDP pass between the hosts, and check their addresses",
                            plan_.probe_port, links_text(unseen))};
        }
    }

    Result<std::uint64_t> dropped(std::span<const Link> links) override {
        auto now = counters();
        if (!now) return std::move(now).error();
        std::uint64_t packets = 0;
        for (const Link link : links) packets += (*now)[link].dropped_packets;
        return packets;
    }

    Result<std::vector<std::uint64_t>> peer_bytes() override {
        const auto now = counters();
        if (!now) return now.error();
        std::vector<std::uint64_t> bytes(nodes());
        for (const auto& [link, counted] : *now) {
            if (link.from != kClients && link.to != kClients)
                bytes[link.from] += counted.passed_bytes;
        }
        return bytes;
    }

private:
    // Does the work for all hosts at the same time.
    Status on_every_host(const std::function<Status(Party)>& work) const {
        return run_in_parallel(nodes(), nodes(),
                               [&](std::uint64_t node) { return work(static_cast<Party>(node)); });
    }

    Status run_on(Party node, const std::string& script) const {
        WALRUS_RETURN_IF_ERROR(places_[node].remote->run(script));
        return {};
    }

    Status create_table(Party node) const {
        Status created = run_on(node, "bash -c : && create_table");
        if (created || created.error().code == Errc::kClosed) return created;
        return Error{Errc::kUnsupported,
                     fmt::format("{}; a scenario with a network needs bash and nftables on each "
                                 "host, and either root or sudo for nft without a password",
                                 created.error().message)};
    }

    // Adds the ports on which the nodes listen now.  Those of a node that is down are kept.
    Status learn_ports() {
        return on_every_host([&](Party node) -> Status {
            const auto listing = places_[node].remote->run("listening_ports");
            if (!listing) return listing.error();
            std::istringstream words(*listing);
            for (std::uint16_t port = 0; words >> std::hex >> port;)
                plan_.nodes[node].ports.insert(port);
            return {};
        });
    }

    Status write_rules() const {
        return on_every_host([&](Party node) {
            return run_on(node,
                          fmt::format("run_nft -f - <<END\n{}END", firewall_rules(plan_, node)));
        });
    }

    // Sends one UDP packet along each link.
    Status send_probes(std::span<const Link> links) const {
        return on_every_host([&](Party node) -> Status {
            std::string script;
            for (const Link link : links) {
                if (link == Link{kClients, node}) {
                    const auto socket = probe_socket(places_[node].host, plan_.probe_port);
                    if (!socket) return socket.error();
                    ::send(socket->get(), "\n", 1, 0);
                }
                if (link.from != node) continue;
                script += fmt::format(
                    "echo >/dev/udp/{}/{}; ",
                    link.to == kClients ? plan_.nodes[node].client_address : places_[link.to].host,
                    plan_.probe_port);
            }
            // The write fails if the host's own rule drops the packet.
            return script.empty() ? Status()
                                  : run_on(node, fmt::format("bash -c '{}true'", script));
        });
    }

    Result<std::map<Link, LinkCounters>> counters() const {
        std::mutex mutex;
        std::map<Link, LinkCounters> all;
        WALRUS_RETURN_IF_ERROR(on_every_host([&](Party node) -> Status {
            const auto listing = places_[node].remote->run("run_nft list counters table ip $table");
            if (!listing) return listing.error();
            const std::lock_guard lock(mutex);
            all.merge(parse_link_counters(*listing, nodes(), node));
            return {};
        }));
        return all;
    }

    const std::vector<NodePlace> places_;
    SystemRandom random_;
    PortPicker ports_{random_};
    FirewallPlan plan_;
};

}  // namespace

Result<std::unique_ptr<Network>> make_host_network(std::vector<NodePlace> places) {
    auto network = std::make_unique<HostNetwork>(std::move(places));
    WALRUS_RETURN_IF_ERROR(network->build());
    return std::unique_ptr<Network>(std::move(network));
}

}  // namespace walrus::harness
