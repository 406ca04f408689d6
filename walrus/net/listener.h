// Listener: a TCP port that hands on the connections made to it.
#pragma once

#include <asio/ip/tcp.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "walrus/base/result.h"
#include "walrus/net/asio_loop.h"

namespace walrus::net {

// On the loop.
class Listener final : public std::enable_shared_from_this<Listener> {
public:
    // Called for each connection, with where it comes from.
    using OnAccept = std::function<void(asio::ip::tcp::socket socket, std::string from)>;

    // Reserves the port.  The kernel refuses connections until listen() is called.  `name` says in
    // messages whose port it is.  kBusy: the port is in use; kInvalidArgument: the host is not an
    // address of this machine; kIo.  An empty host and "::" bind all IPv4 and IPv6 addresses.
    static Result<std::shared_ptr<Listener>> bind(AsioLoop& loop, std::string name,
                                                  const std::string& host, std::uint16_t port,
                                                  OnAccept on_accept);
    // Starts accepting connections.  It must be called at most once, and before close().
    Status listen();
    // Calls bind() and listen().
    static Result<std::shared_ptr<Listener>> open(AsioLoop& loop, std::string name,
                                                  const std::string& host, std::uint16_t port,
                                                  OnAccept on_accept);
    std::uint16_t port() const { return port_; }
    // Returns the non-blocking listening socket, or -1 after close().
    int descriptor() { return acceptor_ ? acceptor_->native_handle() : -1; }
    void close();

    Listener(AsioLoop& loop, std::string name, OnAccept on_accept)
        : loop_(loop), name_(std::move(name)), on_accept_(std::move(on_accept)) {}

private:
    Status bind_to(const asio::ip::tcp::endpoint& endpoint);
    Error listen_error(const asio::error_code& error) const;
    void wait();
    void accept_some();
    void tell_shortage(const std::string& cause);

    AsioLoop& loop_;
    const std::string name_;
    const OnAccept on_accept_;
    std::optional<asio::ip::tcp::acceptor> acceptor_;  // Nothing: closed.
    std::uint16_t port_ = 0;
    std::string address_;  // As it was configured.
    TimerId pause_timer_ = 0;
    std::optional<std::uint64_t> told_shortage_ms_;
};

}  // namespace walrus::net
