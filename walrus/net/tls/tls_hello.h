// Whether a connection begins with TLS or with a frame, so that one port can serve both.
#pragma once

#include <cstdint>
#include <limits>

#include "walrus/base/bytes.h"
#include "walrus/net/frame_server.h"

namespace walrus::net {

enum class TlsHello : std::uint8_t { kNo, kYes, kTooFew };

// TLS begins with a record of a handshake, 0x16, and its version: 3.1 for the sake of old servers,
// or 3.3 (RFC 8446, 5.1).
inline TlsHello tls_hello(Bytes first) {
    constexpr std::byte kHandshake{0x16};
    constexpr std::byte kMajor{3};
    if (!first.empty() && first[0] != kHandshake) return TlsHello::kNo;
    if (first.size() > 1 && first[1] != kMajor) return TlsHello::kNo;
    if (first.size() < 3) return TlsHello::kTooFew;
    return first[2] == std::byte{0} ? TlsHello::kNo : TlsHello::kYes;
}

// Read as the length of a frame those bytes are at least so much.  Where every frame is shorter,
// none is taken for TLS.
constexpr std::uint32_t shortest_like_tls(LengthOrder order) {
    return order == LengthOrder::kBigEndian ? 0x16'03'01'00 : 0x00'01'03'16;
}

}  // namespace walrus::net
