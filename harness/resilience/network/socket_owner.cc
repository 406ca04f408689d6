#include "harness/resilience/network/socket_owner.h"

#include <fmt/format.h>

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
    // 127.0.0.1 as the kernel prints it: words of the machine's byte order.  Java's sockets are of
    // IPv6, with the address mapped.
    std::string inode = inode_of("tcp", "0100007F", port, remote_port);
    if (inode.empty()) {
        inode = inode_of("tcp6", "0000000000000000FFFF00000100007F", port, remote_port);
    }
    if (inode.empty()) return std::nullopt;
    const std::string socket = fmt::format("socket:[{}]", inode);
    for (const auto& [pid, node] : candidates) {
        for (const pid_t each : process_tree(pid)) {
            if (holds(each, socket)) return pid;
        }
    }
    return std::nullopt;
}

}  // namespace walrus::harness
