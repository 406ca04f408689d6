#include "harness/metrics/connections.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <linux/tcp.h>
#include <sched.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <string_view>
#include <thread>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

constexpr unsigned kEstablishedState = 1;
constexpr std::size_t kDumpBufferBytes = 32'768;

// Returns a sock_diag socket in the network namespace of `pid`, or an invalid descriptor.
FileDescriptor open_diagnostic_socket(pid_t pid) {
    const auto open_here = [] {
        return FileDescriptor(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
    };
    const std::string path = fmt::format("/proc/{}/ns/net", pid);
    std::error_code error;
    if (std::filesystem::equivalent(path, "/proc/thread-self/ns/net", error)) return open_here();
    const auto network = open_file(path, O_RDONLY);
    FileDescriptor opened;
    if (!network) return opened;
    // A socket stays in the namespace in which it was created, so only this thread has to enter it.
    std::thread([&] {
        if (::setns(network->get(), CLONE_NEWNET) == 0) opened = open_here();
    }).join();
    return opened;
}

// Returns the structure at the start of `bytes`.  Fields that an older kernel omits are zero.
template <class Structure>
Structure leading_structure(std::string_view bytes) {
    Structure structure{};
    std::memcpy(&structure, bytes.data(), std::min(bytes.size(), sizeof structure));
    return structure;
}

std::string_view after_aligned(std::string_view bytes, std::size_t length) {
    return bytes.substr(std::min<std::size_t>(bytes.size(), NLMSG_ALIGN(length)));
}

std::string endpoint_text(int family, const void* address, std::uint16_t port) {
    std::array<char, INET6_ADDRSTRLEN> text{};
    ::inet_ntop(family, address, text.data(), text.size());
    std::string_view host = text.data();
    if (host.starts_with("::ffff:")) host.remove_prefix(std::strlen("::ffff:"));
    if (host.find(':') == std::string_view::npos) return fmt::format("{}:{}", host, ntohs(port));
    return fmt::format("[{}]:{}", host, ntohs(port));
}

void add_connection(std::string_view message, std::map<std::uint64_t, ConnectionUse>& connections) {
    const auto socket = leading_structure<inet_diag_msg>(message);
    for (std::string_view rest = after_aligned(message, sizeof socket); !rest.empty();) {
        const auto attribute = leading_structure<nlattr>(rest);
        if (attribute.nla_len < sizeof attribute) return;
        if (attribute.nla_type == INET_DIAG_INFO) {
            const auto info = leading_structure<tcp_info>(
                after_aligned(rest.substr(0, attribute.nla_len), sizeof attribute));
            const inet_diag_sockid& id = socket.id;
            connections[socket.idiag_inode] = {
                .name = fmt::format(
                    "{} to {}", endpoint_text(socket.idiag_family, id.idiag_src, id.idiag_sport),
                    endpoint_text(socket.idiag_family, id.idiag_dst, id.idiag_dport)),
                .sent_bytes = info.tcpi_bytes_acked,
                .sending_ns = info.tcpi_busy_time * 1000,
                .receiver_limited_ns = info.tcpi_rwnd_limited * 1000,
                .unsent_bytes = info.tcpi_notsent_bytes};
        }
        rest = after_aligned(rest, attribute.nla_len);
    }
}

void dump_connections(const FileDescriptor& socket, std::uint8_t family,
                      std::map<std::uint64_t, ConnectionUse>& connections) {
    struct {
        nlmsghdr header;
        inet_diag_req_v2 body;
    } request{};
    request.header.nlmsg_len = sizeof request;
    request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
    request.header.nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
    request.body.sdiag_family = family;
    request.body.sdiag_protocol = IPPROTO_TCP;
    request.body.idiag_ext = 1U << (INET_DIAG_INFO - 1);
    request.body.idiag_states = 1U << kEstablishedState;
    if (::send(socket.get(), &request, sizeof request, 0) < 0) return;
    std::string buffer(kDumpBufferBytes, '\0');
    for (;;) {
        // The kernel prepares each part of a dump during the preceding call, so none has to wait.
        const ssize_t size = ::recv(socket.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
        if (size <= 0) return;
        for (std::string_view rest(buffer.data(), static_cast<std::size_t>(size)); !rest.empty();) {
            const auto header = leading_structure<nlmsghdr>(rest);
            if (header.nlmsg_type != SOCK_DIAG_BY_FAMILY || header.nlmsg_len < sizeof header)
                return;
            add_connection(after_aligned(rest.substr(0, header.nlmsg_len), sizeof header),
                           connections);
            rest = after_aligned(rest, header.nlmsg_len);
        }
    }
}

}  // namespace

std::map<std::uint64_t, ConnectionUse> observe_connections(pid_t pid) {
    std::map<std::uint64_t, ConnectionUse> connections;
    const FileDescriptor socket = open_diagnostic_socket(pid);
    if (!socket.valid()) return connections;
    dump_connections(socket, AF_INET, connections);
    dump_connections(socket, AF_INET6, connections);
    return connections;
}

}  // namespace walrus::harness
