#include "harness/resilience/network/socket_owner.h"

#include <fmt/format.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <filesystem>
#include <string>
#include <string_view>
#include <system_error>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/process_tree.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kInodeField = 9;  // Of a line of /proc/net/tcp, counted from 0.

std::string_view field_of(std::string_view line, std::size_t wanted) {
    std::size_t begin = line.find_first_not_of(' ');
    for (std::size_t i = 0; begin != std::string_view::npos; ++i) {
        const std::size_t end = std::min(line.find(' ', begin), line.size());
        if (i == wanted) return line.substr(begin, end - begin);
        begin = line.find_first_not_of(' ', end);
    }
    return {};
}

// "" when there is no such connection.  `table`: tcp, or tcp6 with IPv4 addresses mapped.
std::string inode_of(const std::string& table, std::string_view host, std::uint16_t port,
                     std::uint16_t remote_port) {
    const std::string text =
        read_whole_file(fmt::format("/proc/thread-self/net/{}", table)).value_or("");
    const std::string ends = fmt::format("{0}:{1:04X} {0}:{2:04X}", host, port, remote_port);
    const std::size_t found = text.find(ends);
    if (found == std::string::npos) return "";
    const std::size_t begin = text.rfind('\n', found) + 1;
    return std::string(field_of(
        std::string_view(text).substr(begin, text.find('\n', found) - begin), kInodeField));
}

// Asks the kernel for the inode of one socket.  Returns 0 if its process has closed it, and nothing
// if it does not exist or the kernel lacks sock_diag.
std::optional<std::uint32_t> query_socket_inode(std::uint16_t port, std::uint16_t remote_port) {
    struct {
        nlmsghdr header;
        inet_diag_req_v2 body;
    } request{};
    request.header.nlmsg_len = sizeof request;
    request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
    request.header.nlmsg_flags = NLM_F_REQUEST;
    request.body.sdiag_family = AF_INET;  // This also finds IPv6 sockets with mapped addresses.
    request.body.sdiag_protocol = IPPROTO_TCP;
    request.body.id = {.idiag_sport = htons(port),
                       .idiag_dport = htons(remote_port),
                       .idiag_src = {htonl(INADDR_LOOPBACK)},
                       .idiag_dst = {htonl(INADDR_LOOPBACK)},
                       .idiag_if = 0,
                       .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}};
    struct {
        nlmsghdr header;
        inet_diag_msg body;
    } response{};
    const FileDescriptor kernel(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
    if (!kernel.valid() || ::send(kernel.get(), &request, sizeof request, 0) < 0 ||
        ::recv(kernel.get(), &response, sizeof response, MSG_DONTWAIT) < 0 ||
        response.header.nlmsg_type != SOCK_DIAG_BY_FAMILY)
        return std::nullopt;
    return response.body.idiag_inode;
}

// Returns "" or "0" if no process holds the socket.
//
// The tables in /proc are only for kernels without sock_diag.  They list every socket of the host,
// so a proxy that reads them gets slower with each client that times out and connects again.
std::string socket_inode(std::uint16_t port, std::uint16_t remote_port) {
    if (const auto inode = query_socket_inode(port, remote_port)) return std::to_string(*inode);
    // If the kernel finds the accepting end, it has sock_diag, and the connecting end is gone.
    if (query_socket_inode(remote_port, port)) return "";
    // 127.0.0.1 as the kernel prints it: words of the machine's byte order.  Java's sockets are of
    // IPv6, with the address mapped.
    const std::string inode = inode_of("tcp", "0100007F", port, remote_port);
    if (!inode.empty()) return inode;
    return inode_of("tcp6", "0000000000000000FFFF00000100007F", port, remote_port);
}

bool holds(pid_t pid, const std::string& socket) {
    std::error_code error;
    for (fs::directory_iterator it(fmt::format("/proc/{}/fd", pid), error), end;
         !error && it != end; it.increment(error)) {
        std::error_code gone;
        if (fs::read_symlink(it->path(), gone) == socket) return true;
    }
    return false;
}

}  // namespace

std::optional<pid_t> owner_of_connection(std::uint16_t port, std::uint16_t remote_port,
                                         const std::map<pid_t, std::uint32_t>& candidates) {
    const std::string inode = socket_inode(port, remote_port);
    if (inode.empty() || inode == "0") return std::nullopt;
    const std::string socket = fmt::format("socket:[{}]", inode);
    for (const auto& [pid, node] : candidates) {
        for (const pid_t each : process_tree(pid)) {
            if (holds(each, socket)) return pid;
        }
    }
    return std::nullopt;
}

}  // namespace walrus::harness
