// The limits and the write loop of a peer connection that lends its socket to another event loop.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <system_error>

#include "walrus/net/stream_socket.h"

namespace walrus::net {

// A byte costs about this many times more CPU with TLS than without.
constexpr std::uint64_t kTlsCostFactor = 4;
// These keep a transfer short, because other jobs and closing the socket wait for it.
constexpr std::size_t kMaxTransferBytes = 2 << 20;
constexpr std::size_t kMaxTransferPieces = 4096;

// Writes until an error or the limit of a transfer, and returns the size.  It modifies `pieces`.
template <class Stream>
std::size_t write_available(Stream& stream, std::span<Bytes> pieces, std::error_code& error) {
    std::size_t total = 0;
    while (!error && !pieces.empty() && total < kMaxTransferBytes) {
        std::size_t bytes =
            stream.write_some(pieces.first(std::min(pieces.size(), StreamSocket::kPieces)), error);
        total += bytes;
        for (; !pieces.empty() && bytes >= pieces.front().size(); pieces = pieces.subspan(1))
            bytes -= pieces.front().size();
        if (bytes > 0) pieces.front() = pieces.front().subspan(bytes);
    }
    return total;
}

}  // namespace walrus::net
