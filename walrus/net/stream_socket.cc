#include "walrus/net/stream_socket.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <asio/error.hpp>
#include <asio/ip/tcp.hpp>
#include <cerrno>

#include "walrus/base/assert.h"
#include "walrus/net/socket_address.h"

namespace walrus::net {
namespace {

void set_failed(std::error_code& error) {
    error.assign(errno, asio::error::get_system_category());
}

std::size_t socket_queue_bytes(int socket, unsigned long queue) {
    int bytes = 0;
    return ::ioctl(socket, queue, &bytes) == 0 ? static_cast<std::size_t>(bytes) : 0;
}

}  // namespace

std::size_t StreamSocket::read_some(MutableBytes space, std::error_code& error) const {
    const ssize_t got = ::recv(fd_, space.data(), space.size(), 0);
    if (got > 0) return static_cast<std::size_t>(got);
    if (got == 0)
        error = asio::error::eof;
    else
        set_failed(error);
    return 0;
}

std::size_t StreamSocket::write_some(std::span<const Bytes> pieces, std::error_code& error) const {
    WALRUS_ASSERT(pieces.size() <= kPieces);
    iovec parts[kPieces];
    for (std::size_t i = 0; i < pieces.size(); ++i)
        parts[i] = {const_cast<std::byte*>(pieces[i].data()), pieces[i].size()};
    msghdr message = {};
    message.msg_iov = parts;
    message.msg_iovlen = pieces.size();
    const ssize_t sent = ::sendmsg(fd_, &message, MSG_NOSIGNAL);
    if (sent >= 0) return static_cast<std::size_t>(sent);
    set_failed(error);
    return 0;
}

void StreamSocket::end_sending(std::error_code& error) const {
    if (::shutdown(fd_, SHUT_WR) != 0) set_failed(error);
}

std::size_t StreamSocket::unread_bytes() const {
    return socket_queue_bytes(fd_, SIOCINQ);
}

std::size_t StreamSocket::unsent_bytes() const {
    return socket_queue_bytes(fd_, SIOCOUTQ);
}

std::string StreamSocket::peer_host() const {
    asio::ip::tcp::endpoint peer;
    auto size = static_cast<socklen_t>(peer.capacity());
    if (::getpeername(fd_, peer.data(), &size) != 0) return {};
    peer.resize(size);
    return unmapped_address(peer.address().to_string());
}

void StreamSocket::close() {
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

}  // namespace walrus::net
