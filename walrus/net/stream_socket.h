// StreamSocket: a connected TCP socket that does not block, and that asio does not watch.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <system_error>
#include <utility>

#include "walrus/base/bytes.h"

namespace walrus::net {

// Errors are those of asio: would_block, interrupted, eof.
class StreamSocket {
public:
    // As many pieces as the system takes at once in any case.
    static constexpr std::size_t kPieces = 512;

    explicit StreamSocket(int fd) : fd_(fd) {}
    ~StreamSocket() { close(); }
    StreamSocket(StreamSocket&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
    StreamSocket& operator=(StreamSocket&&) = delete;

    explicit operator bool() const { return fd_ >= 0; }
    int fd() const { return fd_; }
    // Returns the descriptor, which the caller then has to close.
    int release() { return std::exchange(fd_, -1); }

    std::size_t read_some(MutableBytes space, std::error_code& error) const;
    // At most kPieces.
    std::size_t write_some(std::span<const Bytes> pieces, std::error_code& error) const;
    void end_sending(std::error_code& error) const;
    // These return the bytes in the kernel's receive queue and send queue, or 0 if they fail.
    std::size_t unread_bytes() const;
    std::size_t unsent_bytes() const;
    // The address at the other end; "": it is gone.
    std::string peer_host() const;
    void close();

private:
    int fd_;  // -1: closed.
};

}  // namespace walrus::net
