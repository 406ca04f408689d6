// PeerDial: an attempt to connect.
#pragma once

#include <asio/ip/tcp.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/net/asio_loop.h"
#include "walrus/net/peers/resolver.h"

namespace walrus::net {

// On the loop.
class PeerDial final : public std::enable_shared_from_this<PeerDial> {
public:
    using Done = std::function<void(Result<asio::ip::tcp::socket>)>;

    // Resolves `address` ("host:port", "[::1]:port") and tries what it finds.  `done` runs once,
    // later, unless it is cancelled.  kInvalidArgument: not an address; kNotFound: nobody listens
    // there; kIo: the host is not known, or cannot be reached; kBusy: the DNS lookup is still
    // running; kTimeout: connecting took more than `timeout_ms`.
    static std::shared_ptr<PeerDial> start(AsioLoop& loop, Resolver& resolver,
                                           const std::string& address, std::uint64_t timeout_ms,
                                           Done done);
    // Also from inside of `done`.
    void cancel();

    PeerDial(AsioLoop& loop, std::string address, Done done);

private:
    void resolve(Resolver& resolver, std::uint64_t timeout_ms);
    void connect(const IpAddresses& addresses, std::uint16_t port, std::uint64_t timeout_ms);
    // Tries this endpoint, and then the later ones.
    void connect_to(std::size_t index);
    void finish(Result<asio::ip::tcp::socket> result);
    Error error_of(Errc code, const std::string& cause) const;

    AsioLoop& loop_;
    const std::string address_;
    Done done_;  // Null: over.
    std::vector<asio::ip::tcp::endpoint> endpoints_;
    std::optional<asio::ip::tcp::socket> socket_;
    TimerId timer_ = 0;
};

}  // namespace walrus::net
