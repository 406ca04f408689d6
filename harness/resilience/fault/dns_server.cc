#include "harness/resilience/fault/dns_server.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/mount.h>
#include <sys/socket.h>

#include <cctype>
#include <cerrno>
#include <optional>
#include <sstream>
#include <utility>

#include "harness/metrics/paced_clock.h"
#include "harness/resilience/faultfs/private_mounts.h"

namespace walrus::harness {
namespace {

using std::string_view_literals::operator""sv;

// The message format is that of RFC 1035, section 4.1.
constexpr std::uint16_t kDnsPort = 53;
constexpr std::size_t kDnsHeaderBytes = 12;
constexpr std::size_t kMaxDnsQueryBytes = 512;
constexpr std::string_view kTypeAClassIn = "\0\1\0\1"sv;
constexpr int kDnsPollMs = 10;

struct DnsQuestion {
    std::string name = {};
    std::string_view bytes = {};  // The whole question section.
};

std::optional<DnsQuestion> parse_question(std::string_view query) {
    DnsQuestion question;
    std::size_t at = kDnsHeaderBytes;
    while (at < query.size() && query[at] != 0) {
        const std::size_t size = static_cast<unsigned char>(query[at]);
        for (const char c : query.substr(at + 1, size)) {
            question.name += static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
        }
        question.name += '.';
        at += 1 + size;
    }
    at += 1 + kTypeAClassIn.size();
    if (at > query.size()) return std::nullopt;
    question.bytes = query.substr(kDnsHeaderBytes, at - kDnsHeaderBytes);
    return question;
}

// `address` is null for an unknown name.
std::string dns_response(std::string_view query, const DnsQuestion& question,
                         const in_addr* address) {
    const bool has_answer = address != nullptr && question.bytes.ends_with(kTypeAClassIn);
    std::string bytes(query.substr(0, 2));                              // The id.
    bytes += address != nullptr ? "\x85\x80"sv : "\x85\x83"sv;          // NOERROR or NXDOMAIN.
    bytes += has_answer ? "\0\1\0\1\0\0\0\0"sv : "\0\1\0\0\0\0\0\0"sv;  // The section counts.
    bytes += question.bytes;
    if (!has_answer) return bytes;
    bytes += "\xc0\x0c"sv;  // A pointer to the question's name.
    bytes += kTypeAClassIn;
    bytes += "\0\0\0\5\0\4"sv;  // A TTL of 5 s, and the size of the address.
    return bytes.append(reinterpret_cast<const char*>(address), sizeof *address);
}

// Points the resolver at the loopback address, for this thread and the processes that it starts.
Status use_private_resolver(const std::string& directory) {
    WALRUS_RETURN_IF_ERROR(enter_private_mounts());
    // With the longest timeout, the C library waits for a delayed response.
    std::map<std::string, std::string> files = {
        {"/resolv.conf", "nameserver 127.0.0.1\noptions timeout:30\n"}};
    // Other sources, such as systemd-resolved, would bypass resolv.conf.
    std::istringstream lines(read_whole_file("/etc/nsswitch.conf").value_or(""));
    for (std::string line; std::getline(lines, line);) {
        files["/nsswitch.conf"] += line.starts_with("hosts:") ? "hosts: files dns\n" : line + "\n";
    }
    for (const auto& [name, text] : files) {
        WALRUS_RETURN_IF_ERROR(write_whole_file(directory + name, text));
        if (::mount((directory + name).c_str(), ("/etc" + name).c_str(), nullptr, MS_BIND,
                    nullptr) != 0) {
            return os_error("mount a private copy of", "/etc" + name, errno);
        }
    }
    return {};
}

}  // namespace

Result<std::unique_ptr<DnsServer>> DnsServer::start(Network& network, const std::string& directory,
                                                    std::vector<NodePlace>& places) {
    auto server = std::make_unique<DnsServer>();
    for (Party node = 0; node < places.size(); ++node) {
        NodePlace& place = places[node];
        place.hostname = party_name(node) + ".harness.test";
        ::inet_pton(AF_INET, place.host.c_str(), &server->addresses_[place.hostname + "."]);
        WALRUS_RETURN_IF_ERROR(network.run_inside(node, [&] { return server->listen(); }));
    }
    WALRUS_RETURN_IF_ERROR(server->listen());
    WALRUS_RETURN_IF_ERROR(use_private_resolver(directory));
    server->thread_ =
        std::jthread([self = server.get()](const std::stop_token& stop) { self->serve(stop); });
    return server;
}

void DnsServer::add_delay(std::uint32_t node, std::int64_t delay_ns) {
    const std::lock_guard lock(mutex_);
    listeners_[node].delay_ns += delay_ns;
}

std::uint64_t DnsServer::delayed_queries(std::uint32_t node) const {
    const std::lock_guard lock(mutex_);
    return listeners_[node].delayed_queries;
}

Status DnsServer::listen() {
    FileDescriptor socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(kDnsPort);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
        return os_error("listen for", "DNS queries", errno);
    }
    listeners_.push_back({.socket = std::move(socket)});
    return {};
}

void DnsServer::serve(const std::stop_token& stop) {
    std::vector<pollfd> sockets;
    sockets.reserve(listeners_.size());
    for (const Listener& listener : listeners_) {
        sockets.push_back({.fd = listener.socket.get(), .events = POLLIN, .revents = 0});
    }
    while (!stop.stop_requested()) {
        if (::poll(sockets.data(), sockets.size(), kDnsPollMs) > 0) {
            for (Listener& listener : listeners_) receive(listener);
        }
        while (!responses_.empty() && responses_.begin()->first <= kernel_clock().monotonic_ns()) {
            const Response& due = responses_.begin()->second;
            ::sendto(due.socket, due.bytes.data(), due.bytes.size(), 0,
                     reinterpret_cast<const sockaddr*>(&due.to), sizeof due.to);
            responses_.erase(responses_.begin());
        }
    }
}

void DnsServer::receive(Listener& listener) {
    Response response{.socket = listener.socket.get()};
    std::string query(kMaxDnsQueryBytes, '\0');
    socklen_t address_size = sizeof response.to;
    const ssize_t size = ::recvfrom(response.socket, query.data(), query.size(), 0,
                                    reinterpret_cast<sockaddr*>(&response.to), &address_size);
    if (size <= 0) return;
    query.resize(static_cast<std::size_t>(size));
    const auto question = parse_question(query);
    if (!question) return;
    const auto found = addresses_.find(question->name);
    const bool is_known = found != addresses_.end();
    response.bytes = dns_response(query, *question, is_known ? &found->second : nullptr);
    const std::lock_guard lock(mutex_);
    if (is_known && listener.delay_ns > 0) ++listener.delayed_queries;
    responses_.emplace(
        kernel_clock().monotonic_ns() + static_cast<std::uint64_t>(listener.delay_ns),
        std::move(response));
}

}  // namespace walrus::harness
