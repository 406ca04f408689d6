#include "harness/profile/java_frames.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <string_view>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/process_tree.h"

namespace walrus::harness {
namespace {

constexpr const char* kVariable = "JAVA_TOOL_OPTIONS";
// With the first option, a JVM that lacks one of the others still starts.
constexpr const char* kOptions =
    "-XX:+IgnoreUnrecognizedVMOptions -XX:+UnlockDiagnosticVMOptions -XX:+PreserveFramePointer "
    "-XX:+DumpPerfMapAtExit -XX:+StartAttachListener";
constexpr int kResponseTimeoutMs = 30'000;

// HotSpot and perf use /tmp regardless of TMPDIR.
std::string attach_socket_path(pid_t pid) {
    return fmt::format("/tmp/.java_pid{}", pid);
}

// Sends what `jcmd PID Compiler.perfmap` sends, because a Java runtime without the JDK has no jcmd.
void request_perf_map(pid_t pid) {
    using namespace std::string_view_literals;
    // The protocol version, the command and three arguments.  Each ends with a zero byte.
    constexpr std::string_view kRequest = "1\0jcmd\0Compiler.perfmap\0\0\0"sv;
    const FileDescriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    attach_socket_path(pid).copy(address.sun_path, sizeof address.sun_path - 1);
    if (::connect(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return;
    ucred peer{};
    socklen_t size = sizeof peer;
    if (::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 || peer.pid != pid)
        return;
    if (::send(socket.get(), kRequest.data(), kRequest.size(), MSG_NOSIGNAL) < 0) return;
    // The JVM closes the connection when the map is written.
    std::array<char, 256> response{};
    pollfd readable{.fd = socket.get(), .events = POLLIN, .revents = 0};
    while (::poll(&readable, 1, kResponseTimeoutMs) > 0 &&
           ::read(socket.get(), response.data(), response.size()) > 0)
        continue;
}

}  // namespace

JavaProfilingOptions::JavaProfilingOptions() {
    if (const char* value = std::getenv(kVariable)) original_ = value;
    // The user's own options come last, so that they win.
    ::setenv(kVariable, (original_ ? fmt::format("{} {}", kOptions, *original_) : kOptions).c_str(),
             1);
}

JavaProfilingOptions::~JavaProfilingOptions() {
    if (original_) {
        ::setenv(kVariable, original_->c_str(), 1);
    } else {
        ::unsetenv(kVariable);
    }
}

void write_java_perf_maps(pid_t root) {
    for (const pid_t pid : process_tree(root)) request_perf_map(pid);
}

void remove_java_files(pid_t pid) {
    if (!has_ended(pid)) return;
    ::unlink(fmt::format("/tmp/perf-{}.map", pid).c_str());
    ::unlink(attach_socket_path(pid).c_str());
}

}  // namespace walrus::harness
