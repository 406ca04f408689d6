#include "compare/kafka/java/host_link.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace walrus::compare {
namespace {

Error host_is_gone() {
    return {Errc::kClosed,
            "the connection to the Java client's JVM has ended; if the JVM ran out of memory, "
            "use fewer clients or a smaller buffer.memory"};
}

}  // namespace

Result<HostLink> HostLink::connect(const std::string& socket) {
    harness::FileDescriptor fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    socket.copy(address.sun_path, sizeof(address.sun_path) - 1);
    if (!fd.valid() ||
        ::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0) {
        return harness::os_error("connect to the Java client's JVM at", socket, errno);
    }
    return HostLink(std::move(fd));
}

Status HostLink::send(HostFrame& frame) {
    store_le(reinterpret_cast<std::byte*>(frame.bytes_.data()),
             static_cast<std::uint32_t>(frame.size()));
    for (std::string_view rest = frame.bytes_; !rest.empty();) {
        const ssize_t sent = ::send(socket_.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR) return host_is_gone();
        if (sent > 0) rest.remove_prefix(static_cast<std::size_t>(sent));
    }
    frame.bytes_.resize(HostFrame::kHeaderBytes);
    return {};
}

Status HostLink::fill(std::size_t size) {
    constexpr std::size_t kMinReadBytes = 65'536;
    if (end_ - begin_ >= size) return {};
    std::memmove(input_.data(), input_.data() + begin_, end_ - begin_);
    end_ -= std::exchange(begin_, 0);
    input_.resize(std::max({input_.size(), size, kMinReadBytes}));
    while (end_ < size) {
        const ssize_t read = ::recv(socket_.get(), input_.data() + end_, input_.size() - end_, 0);
        if (read == 0 || (read < 0 && errno != EINTR)) return host_is_gone();
        if (read > 0) end_ += static_cast<std::size_t>(read);
    }
    return {};
}

Result<HostFields> HostLink::receive() {
    WALRUS_RETURN_IF_ERROR(fill(HostFrame::kHeaderBytes));
    const std::size_t size = load_le<std::uint32_t>(as_bytes(input_).data() + begin_);
    begin_ += HostFrame::kHeaderBytes;
    WALRUS_RETURN_IF_ERROR(fill(size));
    const HostFields fields(std::string_view(input_).substr(begin_, size));
    begin_ += size;
    if (HostFields failure = fields; failure.type() == 'E') {
        return Error{Errc::kClosed, fmt::format("the Java client failed: {}", failure.text())};
    }
    return fields;
}

void HostLink::disconnect() {
    ::shutdown(socket_.get(), SHUT_RDWR);
}

bool HostLink::close_client(int timeout_ms) {
    ::shutdown(socket_.get(), SHUT_WR);
    pollfd closed{.fd = socket_.get(), .events = POLLRDHUP, .revents = 0};
    return ::poll(&closed, 1, timeout_ms) > 0;
}

pid_t HostLink::host_pid() const {
    ucred peer{};
    socklen_t size = sizeof(peer);
    ::getsockopt(socket_.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size);
    return peer.pid;
}

}  // namespace walrus::compare
