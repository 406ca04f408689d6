#include "harness/resilience/network/closed_ports.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sys/socket.h>

#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <map>
#include <set>
#include <sstream>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/program.h"
#include "harness/resilience/network/namespace_network.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr int kConnectPollMs = 20;
constexpr int kConnectPolls = 250;

// Adds the TCP ports on which something listens in the calling thread's namespace.
Status find_listening_ports(std::set<std::uint16_t>& ports) {
    constexpr std::string_view kListenState = "0A";
    for (const char* path : {"/proc/thread-self/net/tcp", "/proc/thread-self/net/tcp6"}) {
        std::istringstream lines(read_whole_file(path).value_or(""));
        for (std::string line; std::getline(lines, line);) {
            const std::vector<std::string> fields = split_words(line);
            if (fields.size() < 4 || fields[3] != kListenState) continue;
            const std::string port = fields[1].substr(fields[1].find(':') + 1);
            ports.insert(static_cast<std::uint16_t>(std::strtoul(port.c_str(), nullptr, 16)));
        }
    }
    return {};
}

}  // namespace

Result<std::string> ClosedPorts::close(Network& network, std::span<const Link> links) {
    std::map<Party, std::set<std::uint16_t>> ports;
    std::vector<Link> closed;
    std::string rules;
    for (const Link link : links) {
        WALRUS_RETURN_IF_ERROR(
            network.run_inside(link.to, [&] { return find_listening_ports(ports[link.to]); }));
        if (ports[link.to].empty()) continue;  // The node is down.
        closed.push_back(link);
        rules += fmt::format("ip saddr {} ip daddr {} tcp dport {{ {} }} counter name hits drop\n",
                             namespace_address(link.from), namespace_address(link.to),
                             fmt::join(ports[link.to], ", "));
    }
    if (closed.empty()) {
        return Error{Errc::kNotFound,
                     "there is no listening port to close on " + links_text(links)};
    }
    // The newest table sees a packet first, so that an older rule cannot hide its probes.
    static std::atomic<int> tables{0};
    const int number = ++tables;
    const std::string table = fmt::format("ports{}", number);
    WALRUS_RETURN_IF_ERROR(run_program(
        {"nft", "-f", "-"},
        fmt::format("table bridge {} {{\ncounter hits {{}}\n"
                    "chain nodes {{\ntype filter hook prerouting priority {};\n{}}}\n}}\n",
                    table, -number, rules)));
    table_ = table;
    for (const Link link : closed) {
        WALRUS_RETURN_IF_ERROR(probe(network, link, *ports[link.to].begin()));
    }
    return "connection attempts are dropped on " + links_text(closed);
}

Status ClosedPorts::probe(Network& network, Link link, std::uint16_t port) const {
    const auto before = dropped_packets();
    if (!before) return before.error();
    FileDescriptor socket;
    WALRUS_RETURN_IF_ERROR(network.run_inside(link.from, [&]() -> Status {
        socket = FileDescriptor(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
        const sockaddr_in to = namespace_endpoint(link.to, port);
        const int result =
            ::connect(socket.get(), reinterpret_cast<const sockaddr*>(&to), sizeof to);
        if (result == 0 || errno == EINPROGRESS) return {};
        return os_error("connect to", party_name(link.to), errno);
    }));
    pollfd response{.fd = socket.get(), .events = POLLOUT, .revents = 0};
    for (int i = 0; i < kConnectPolls && ::poll(&response, 1, kConnectPollMs) <= 0; ++i) {
        const auto now = dropped_packets();
        if (!now) return now.error();
        if (*now > *before) return {};
    }
    return Error{Errc::kIo,
                 fmt::format("a connection attempt on {} was not dropped", links_text({&link, 1}))};
}

Result<std::uint64_t> ClosedPorts::dropped_packets() const {
    constexpr std::string_view kPackets = "packets ";
    const auto text = run_program({"nft", "list", "counter", "bridge", table_, "hits"});
    if (!text) return text.error();
    const std::size_t at = text->find(kPackets);
    if (at == std::string::npos) return Error{Errc::kIo, "nft: the output has no packet count"};
    return leading_number(std::string_view(*text).substr(at + kPackets.size()));
}

Result<std::string> ClosedPorts::open() {
    if (table_.empty()) return std::string("no port was closed");
    const auto dropped = dropped_packets();
    WALRUS_RETURN_IF_ERROR(run_program({"nft", "delete", "table", "bridge", table_}));
    if (!dropped) return dropped.error();
    return fmt::format("{} packets were dropped, and the ports are open again", *dropped);
}

}  // namespace walrus::harness
