// What the parts of one PeerTransport share.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "walrus/base/random.h"
#include "walrus/net/asio_loop.h"
#include "walrus/net/peers/peer_transport.h"
#include "walrus/net/peers/resolver.h"
#include "walrus/net/seldom.h"
#include "walrus/net/tls/tls_context.h"

namespace walrus::net {

// Kept by every part; `loop` and `random` must not be used once the transport is gone.
struct PeerContext {
    AsioLoop& loop;
    Random& random;
    PeerTransportOptions options;
    std::uint64_t incarnation = 0;
    std::shared_ptr<const TlsContext> tls = {};       // Null: plain TCP.
    std::shared_ptr<const TlsContext> dial_tls = {};  // For outgoing connections.
    std::unique_ptr<Resolver> resolver = {};          // Null once the transport is gone.

    std::uint64_t cluster = 0;  // 0: no identity yet.
    PeerId self = 0;
    std::string address = {};
    TransportHandlers handlers = {};
    // Reports that the first connection to a peer has opened, with its numeric address, if the peer
    // accepts connections of further loops.  An empty address reports its end.
    std::function<void(PeerId, const std::string&)> on_link = {};
    PeerStats stats = {};
    Seldom told_insecure = {};  // Whom TLS keeps out, and why.
};

using PeerContextPtr = std::shared_ptr<PeerContext>;

}  // namespace walrus::net
