#include "harness/resilience/network/namespace_network.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <thread>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/program.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/network/user_namespace.h"

namespace walrus::harness {
namespace {

constexpr std::uint32_t kMostNodes = 200;
constexpr std::uint64_t kProbeNs = 2'000'000'000;
constexpr int kProbePollMs = 20;
constexpr std::string_view kRules =
    "table bridge walrus {\n"
    "  set cut { type ipv4_addr . ipv4_addr; counter; }\n"
    // What comes in from nodes; and what the clients send.
    "  chain nodes { type filter hook prerouting priority 0; ip saddr . ip daddr @cut drop; }\n"
    "  chain clients { type filter hook output priority 0; ip saddr . ip daddr @cut drop; }\n"
    "  set peers { type ipv4_addr . ipv4_addr; counter; }\n"
    "  chain traffic { type filter hook prerouting priority 1; ip saddr . ip daddr @peers; }\n"
    "}\n";

std::string pair_of(Link link) {
    return namespace_address(link.from) + " . " + namespace_address(link.to);
}

std::string elements(std::span<const Link> links, std::string_view set = "cut") {
    std::vector<std::string> pairs;
    for (const Link link : links) pairs.push_back(pair_of(link));
    return fmt::format("element bridge walrus {} {{ {} }}\n", set, fmt::join(pairs, ", "));
}

std::vector<Link> peer_links(std::uint32_t nodes) {
    std::vector<Link> links = all_links(nodes);
    std::erase_if(links, [](Link link) { return link.from == kClients || link.to == kClients; });
    return links;
}

Result<FileDescriptor> own_namespace() {
    return open_file("/proc/thread-self/ns/net", O_RDONLY);
}

// A socket stays in the namespace that it was made in.
Result<FileDescriptor> probe_socket(Party party) {
    FileDescriptor socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const sockaddr_in address = namespace_endpoint(party, kProbePort);
    if (!socket.valid() ||
        ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
        return os_error("listen for probes at", namespace_address(party), errno);
    }
    return socket;
}

// Runs it on a thread of its own, whose namespaces may be changed.
Status elsewhere(const std::function<Status()>& work) {
    Status status;
    std::thread([&] { status = work(); }).join();
    return status;
}

// A namespace, and a socket in it.
struct Side {
    FileDescriptor space;
    FileDescriptor probe;
};

class NamespaceNetwork final : public Network {
public:
    static Result<std::unique_ptr<Network>> make(std::uint32_t nodes);
    ~NamespaceNetwork() override {
        // Back to where the thread was; not possible for who is root of a user namespace only.
        if (home_.valid()) static_cast<void>(::setns(home_.get(), CLONE_NEWNET));
    }

    NetworkKind kind() const override { return NetworkKind::kNamespaces; }
    std::uint32_t nodes() const override { return nodes_; }
    NodePlace place(std::uint32_t node) override {
        return {.command_prefix = {enter_, "--net=" + path_of(node)},
                .host = namespace_address(node)};
    }
    Status set(std::span<const Link> links, const LinkState& state) override;
    Result<std::vector<bool>> probe(std::span<const Link> links) override;
    Result<std::uint64_t> dropped(std::span<const Link> links) override;
    Result<std::vector<std::uint64_t>> peer_bytes() override;
    Status run_inside(Party node, const std::function<Status()>& work) override;

private:
    using Counters = std::map<std::string, std::uint64_t>;  // By pair_of().

    NamespaceNetwork(std::uint32_t nodes, std::string enter)
        : nodes_(nodes), enter_(std::move(enter)), sides_(nodes) {}

    Status build();
    Status make_space(Party node);
    Status furnish(Party node);
    std::string path_of(std::uint32_t node) const {
        return fmt::format("/proc/{}/fd/{}", ::getpid(), sides_[node].space.get());
    }
    int probe_of(Party party) const {
        return party == kClients ? clients_probe_.get() : sides_[party].probe.get();
    }
    // Returns the "packets" or "bytes" of each element of an nft set.
    Result<Counters> counters(const char* set_name = "cut", const char* unit = "packets") const;
    // Takes what has arrived, from all sockets.
    std::set<std::uint64_t> receive() const;
    void await_arrivals() const;

    const std::uint32_t nodes_;
    const std::string enter_;  // Path of nsenter.
    FileDescriptor home_;      // Where the thread was before.
    FileDescriptor clients_probe_;
    std::vector<Side> sides_;
    std::set<Link> cut_;
    Counters former_;  // Of links that were cut and mended.
    std::uint64_t next_token_ = 1;
};

Result<std::unique_ptr<Network>> NamespaceNetwork::make(std::uint32_t nodes) {
    if (nodes == 0 || nodes > kMostNodes) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("a network of {} nodes: must be 1 to {}", nodes, kMostNodes)};
    }
    auto enter = find_tool("nsenter");
    for (const char* tool : {"ip", "nft"}) {
        if (const auto path = find_tool(tool); !path) return path.error();
    }
    if (!enter) return std::move(enter).error();
    std::unique_ptr<NamespaceNetwork> network(new NamespaceNetwork(nodes, std::move(*enter)));
    if (const Status built = network->build(); !built) {
        return Error{Errc::kUnsupported, built.error().message};
    }
    const auto links = all_links(nodes);
    const auto arrived = network->probe(links);
    if (!arrived) return arrived.error();
    if (!std::ranges::all_of(*arrived, [](bool one) { return one; })) {
        return Error{Errc::kUnsupported, "a new network of namespaces drops what is sent"};
    }
    return std::unique_ptr<Network>(std::move(network));
}

Status NamespaceNetwork::build() {
    auto home = own_namespace();
    if (!home) return std::move(home).error();
    WALRUS_RETURN_IF_ERROR(enter_namespaces(CLONE_NEWNET, "a private network"));
    home_ = std::move(*home);
    std::string steps = fmt::format(
        "link set lo up\n"
        "link add bridge type bridge\n"
        "addr add {}/24 dev bridge\n"
        "link set bridge up\n",
        namespace_address(kClients));
    for (Party node = 0; node < nodes_; ++node) {
        WALRUS_RETURN_IF_ERROR(elsewhere([&] { return make_space(node); }));
        steps += fmt::format(
            "link add w{0} type veth peer name eth0 netns {1}\n"
            "link set w{0} master bridge up\n",
            node + 1, path_of(node));
    }
    WALRUS_RETURN_IF_ERROR(run_program({"ip", "-batch", "-"}, steps));
    for (Party node = 0; node < nodes_; ++node) {
        WALRUS_RETURN_IF_ERROR(run_inside(node, [&] { return furnish(node); }));
    }
    auto probe = probe_socket(kClients);
    if (!probe) return std::move(probe).error();
    clients_probe_ = std::move(*probe);
    const std::string peers = nodes_ > 1 ? "add " + elements(peer_links(nodes_), "peers") : "";
    WALRUS_RETURN_IF_ERROR(run_program({"nft", "-f", "-"}, std::string(kRules) + peers));
    return {};
}

Status NamespaceNetwork::make_space(Party node) {
    if (::unshare(CLONE_NEWNET) != 0) return os_error("make", "a network namespace", errno);
    auto space = own_namespace();
    if (!space) return std::move(space).error();
    sides_[node].space = std::move(*space);
    return {};
}

Status NamespaceNetwork::run_inside(Party node, const std::function<Status()>& work) {
    return elsewhere([&]() -> Status {
        if (::setns(sides_[node].space.get(), CLONE_NEWNET) == 0) return work();
        return os_error("enter", "a network namespace", errno);
    });
}

Status NamespaceNetwork::furnish(Party node) {
    WALRUS_RETURN_IF_ERROR(
        run_program({"ip", "-batch", "-"}, fmt::format("link set lo up\n"
                                                       "addr add {}/24 dev eth0\n"
                                                       "link set eth0 up\n",
                                                       namespace_address(node))));
    auto probe = probe_socket(node);
    if (!probe) return std::move(probe).error();
    sides_[node].probe = std::move(*probe);
    return {};
}

Status NamespaceNetwork::set(std::span<const Link> links, const LinkState& state) {
    if (state.delay_ns > 0 || state.bytes_per_s > 0) {
        return Error{Errc::kUnsupported,
                     "namespaces cannot slow a link down here: set network = \"proxy\""};
    }
    std::vector<Link> changed;
    std::ranges::copy_if(links, std::back_inserter(changed),
                         [&](Link link) { return cut_.contains(link) != state.cut; });
    if (changed.empty()) return {};
    if (!state.cut) {
        // The kernel forgets a counter with its element.
        auto now = counters();
        if (!now) return std::move(now).error();
        for (const Link link : changed) former_[pair_of(link)] += (*now)[pair_of(link)];
    }
    // One transaction: all links change at once.
    WALRUS_RETURN_IF_ERROR(
        run_program({"nft", "-f", "-"}, (state.cut ? "add " : "delete ") + elements(changed)));
    for (const Link link : changed) {
        if (state.cut) cut_.insert(link);
        if (!state.cut) cut_.erase(link);
    }
    return {};
}

Result<NamespaceNetwork::Counters> NamespaceNetwork::counters(const char* set_name,
                                                              const char* unit) const {
    const auto text = run_program({"nft", "-j", "list", "set", "bridge", "walrus", set_name});
    if (!text) return text.error();
    Counters found;
    const auto document = nlohmann::json::parse(*text, nullptr, false);
    if (document.is_discarded()) return Error{Errc::kIo, "nft: the output is not valid JSON"};
    for (const auto& object : document.value("nftables", nlohmann::json::array())) {
        if (!object.contains("set") || !object["set"].contains("elem")) continue;
        for (const auto& entry : object["set"]["elem"]) {
            const auto& element = entry.at("elem");
            const auto& pair = element.at("val").at("concat");
            found[pair.at(0).get<std::string>() + " . " + pair.at(1).get<std::string>()] =
                element.at("counter").at(unit).get<std::uint64_t>();
        }
    }
    return found;
}

std::set<std::uint64_t> NamespaceNetwork::receive() const {
    std::set<std::uint64_t> tokens;
    const auto take = [&](int socket) {
        std::uint64_t token = 0;
        while (::recv(socket, &token, sizeof token, 0) == sizeof token) tokens.insert(token);
    };
    take(clients_probe_.get());
    for (const Side& side : sides_) take(side.probe.get());
    return tokens;
}

void NamespaceNetwork::await_arrivals() const {
    std::vector<pollfd> sockets = {{.fd = clients_probe_.get(), .events = POLLIN, .revents = 0}};
    for (const Side& side : sides_) {
        sockets.push_back({.fd = side.probe.get(), .events = POLLIN, .revents = 0});
    }
    ::poll(sockets.data(), sockets.size(), kProbePollMs);
}

Result<std::vector<bool>> NamespaceNetwork::probe(std::span<const Link> links) {
    auto before = counters();
    if (!before) return std::move(before).error();
    const std::uint64_t first = next_token_;
    for (const Link link : links) {
        const std::uint64_t token = next_token_++;
        const sockaddr_in to = namespace_endpoint(link.to, kProbePort);
        ::sendto(probe_of(link.from), &token, sizeof token, 0,
                 reinterpret_cast<const sockaddr*>(&to), sizeof to);
    }
    std::vector<bool> arrived(links.size());
    PacedClock& clock = machine_clock();
    const std::uint64_t deadline_ns = clock.monotonic_ns() + kProbeNs;
    for (;;) {
        for (const std::uint64_t token : receive()) {
            if (token >= first && token < next_token_) arrived[token - first] = true;
        }
        auto now = counters();
        if (!now) return std::move(now).error();
        std::vector<Link> unseen;
        for (std::size_t i = 0; i < links.size(); ++i) {
            const std::string pair = pair_of(links[i]);
            if (!arrived[i] && (*now)[pair] == (*before)[pair]) unseen.push_back(links[i]);
        }
        if (unseen.empty()) return arrived;
        if (clock.monotonic_ns() >= deadline_ns) {
            return Error{Errc::kTimeout, fmt::format("probes were neither seen to arrive nor to be "
                                                     "dropped: {}",
                                                     links_text(unseen))};
        }
        await_arrivals();
    }
}

Result<std::uint64_t> NamespaceNetwork::dropped(std::span<const Link> links) {
    auto now = counters();
    if (!now) return std::move(now).error();
    std::uint64_t packets = 0;
    for (const Link link : links) packets += (*now)[pair_of(link)] + former_[pair_of(link)];
    return packets;
}

Result<std::vector<std::uint64_t>> NamespaceNetwork::peer_bytes() {
    auto counted = counters("peers", "bytes");
    if (!counted) return std::move(counted).error();
    std::vector<std::uint64_t> bytes(nodes_);
    for (const Link link : peer_links(nodes_)) bytes[link.from] += (*counted)[pair_of(link)];
    return bytes;
}

}  // namespace

std::string namespace_address(Party party) {
    return fmt::format("10.77.0.{}", party == kClients ? 254 : party + 1);
}

sockaddr_in namespace_endpoint(Party party, std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    ::inet_pton(AF_INET, namespace_address(party).c_str(), &address.sin_addr);
    return address;
}

Status check_namespaces_present() {
    for (const char* tool : {"ip", "nsenter", "tc"}) WALRUS_RETURN_IF_ERROR(find_tool(tool));
    const auto nft = find_tool("nft");
    if (!nft) return nft.error();
    if (run_program({"unshare", "--net", *nft, "-f", "-"}, std::string(kRules))) return {};
    const auto tried = run_program(
        {"unshare", "--user", "--map-root-user", "--net", *nft, "-f", "-"}, std::string(kRules));
    if (tried) return {};
    return Error{Errc::kUnsupported,
                 "cannot create network namespaces (run as root, or allow user namespaces): " +
                     tried.error().message};
}

Result<std::unique_ptr<Network>> make_namespace_network(std::uint32_t nodes) {
    return NamespaceNetwork::make(nodes);
}

}  // namespace walrus::harness
