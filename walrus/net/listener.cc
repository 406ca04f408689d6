#include "walrus/net/listener.h"

#include <fmt/format.h>

#include <asio/ip/v6_only.hpp>
#include <cerrno>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/net/socket_address.h"

namespace walrus::net {
namespace {

using asio::ip::tcp;

constexpr int kBacklog = 4096;
constexpr int kAcceptsPerTurn = 64;
// No descriptor or memory was left for another connection: try again then.
constexpr std::uint64_t kAcceptPauseMs = 100;
constexpr std::uint64_t kShortageMs = 60'000;

std::string text_of(const tcp::endpoint& endpoint) {
    const std::string address = unmapped_address(endpoint.address().to_string());
    const bool is_v6 = address.find(':') != std::string::npos;
    return (is_v6 ? "[" + address + "]" : address) + ":" + std::to_string(endpoint.port());
}

}  // namespace

Result<std::shared_ptr<Listener>> Listener::open(AsioLoop& loop, std::string name,
                                                 const std::string& host, std::uint16_t port,
                                                 OnAccept on_accept) {
    auto listener = bind(loop, std::move(name), host, port, std::move(on_accept));
    if (listener) WALRUS_RETURN_IF_ERROR((*listener)->listen());
    return listener;
}

Result<std::shared_ptr<Listener>> Listener::bind(AsioLoop& loop, std::string name,
                                                 const std::string& host, std::uint16_t port,
                                                 OnAccept on_accept) {
    asio::error_code error;
    tcp::resolver resolver(loop.context());
    const auto found =
        resolver.resolve(host_to_bind(host), std::to_string(port),
                         tcp::resolver::passive | tcp::resolver::numeric_service, error);
    if (error)
        return Error{Errc::kInvalidArgument,
                     name + ": host '" + host + "': the DNS lookup failed: " + error.message()};
    Status status = Error{Errc::kInvalidArgument, name + ": host '" + host + "' has no address"};
    auto listener = std::make_shared<Listener>(loop, std::move(name), std::move(on_accept));
    listener->address_ = fmt::format("{}:{}", host, port);
    for (const auto& entry : found) {
        status = listener->bind_to(entry.endpoint());
        if (status) break;
    }
    if (!status) return status.error();
    return listener;
}

Status Listener::bind_to(const tcp::endpoint& endpoint) {
    asio::error_code error;
    tcp::acceptor& acceptor = acceptor_.emplace(loop_.context());
    acceptor.open(endpoint.protocol(), error);
    if (!error && endpoint.address().is_v6()) acceptor.set_option(asio::ip::v6_only(false), error);
    // What an earlier process left in TIME_WAIT does not keep the port.
    if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
    if (!error) acceptor.bind(endpoint, error);
    // With that option, another socket could bind the same port until this one listens.
    if (!error) acceptor.set_option(tcp::acceptor::reuse_address(false), error);
    if (!error) acceptor.non_blocking(true, error);
    if (!error) port_ = acceptor.local_endpoint(error).port();
    return error ? listen_error(error) : Status();
}

Status Listener::listen() {
    asio::error_code error;
    acceptor_->set_option(tcp::acceptor::reuse_address(true), error);
    if (!error) acceptor_->listen(kBacklog, error);
    if (error) return listen_error(error);
    wait();
    return {};
}

Error Listener::listen_error(const asio::error_code& error) const {
    const Errc code = error == asio::error::address_in_use ? Errc::kBusy
                      : error.value() == EADDRNOTAVAIL     ? Errc::kInvalidArgument
                                                           : Errc::kIo;
    return Error{code, name_ + ": listen on " + address_ + ": " + error.message()};
}

void Listener::wait() {
    if (!acceptor_) return;
    acceptor_->async_wait(tcp::acceptor::wait_read,
                          loop_.serving([weak = weak_from_this()](const asio::error_code& error) {
                              const auto self = weak.lock();
                              if (self != nullptr && !error) self->accept_some();
                          }));
}

void Listener::accept_some() {
    for (int i = 0; i < kAcceptsPerTurn && acceptor_; ++i) {
        asio::error_code error;
        tcp::endpoint from;
        tcp::socket socket(loop_.context());
        acceptor_->accept(socket, from, error);
        if (error == asio::error::would_block) break;
        if (error == asio::error::no_descriptors || error == asio::error::no_memory ||
            error == asio::error::no_buffer_space || error.value() == ENFILE) {
            tell_shortage(error.message());
            pause_timer_ = loop_.after_ms(kAcceptPauseMs, [this] {
                pause_timer_ = 0;
                wait();
            });
            return;
        }
        if (error) continue;  // The peer has given up meanwhile.
        on_accept_(std::move(socket), text_of(from));
    }
    wait();
}

// It lasts, so it is told of now and then.
void Listener::tell_shortage(const std::string& cause) {
    const std::uint64_t now_ms = loop_.now_ms();
    if (told_shortage_ms_ && now_ms - *told_shortage_ms_ < kShortageMs) return;
    told_shortage_ms_ = now_ms;
    log(LogLevel::kWarn, fmt::format("{}: cannot accept new connections: {}; raise the limit of "
                                     "open files (LimitNOFILE, ulimit -n)",
                                     name_, cause));
}

void Listener::close() {
    loop_.cancel(std::exchange(pause_timer_, 0));
    if (!acceptor_) return;
    asio::error_code error;
    acceptor_->close(error);
    acceptor_.reset();
}

}  // namespace walrus::net
