#include "walrus/net/peers/peer_dial.h"

#include <utility>

#include "walrus/base/text.h"

namespace walrus::net {

using asio::ip::tcp;

PeerDial::PeerDial(AsioLoop& loop, std::string address, Done done)
    : loop_(loop), address_(std::move(address)), done_(std::move(done)) {}

std::shared_ptr<PeerDial> PeerDial::start(AsioLoop& loop, Resolver& resolver,
                                          const std::string& address, std::uint64_t timeout_ms,
                                          Done done) {
    auto dial = std::make_shared<PeerDial>(loop, address, std::move(done));
    dial->resolve(resolver, timeout_ms);
    return dial;
}

void PeerDial::resolve(Resolver& resolver, std::uint64_t timeout_ms) {
    const std::size_t colon = address_.rfind(':');
    std::string host = address_.substr(0, colon == std::string::npos ? 0 : colon);
    if (host.size() > 2 && host.front() == '[' && host.back() == ']')
        host = host.substr(1, host.size() - 2);
    const auto port = parse_number<std::uint16_t>(address_.substr(colon + 1));
    if (host.empty() || !port) {
        loop_.post([self = shared_from_this()] {
            self->finish(self->error_of(Errc::kInvalidArgument, "must be host:port"));
        });
        return;
    }
    resolver.resolve(
        host, [self = shared_from_this(), port, timeout_ms](const Result<IpAddresses>& found) {
            if (!self->done_) return;
            if (!found)
                return self->finish(self->error_of(found.error().code, found.error().message));
            self->connect(*found, *port, timeout_ms);
        });
}

void PeerDial::connect(const IpAddresses& addresses, std::uint16_t port, std::uint64_t timeout_ms) {
    for (const std::string& text : addresses) {
        asio::error_code malformed;
        const auto address = asio::ip::make_address(text, malformed);
        if (!malformed) endpoints_.emplace_back(address, port);
    }
    timer_ = loop_.after_ms(timeout_ms, [self = shared_from_this()] {
        self->finish(self->error_of(Errc::kTimeout, "no response"));
    });
    socket_.emplace(loop_.context());
    if (!endpoints_.empty()) return connect_to(0);
    loop_.post([self = shared_from_this()] {
        self->finish(self->error_of(Errc::kIo, "the host has no usable address"));
    });
}

// Between two addresses, asio::async_connect() would use the socket outside the loop's work.
void PeerDial::connect_to(std::size_t index) {
    socket_->async_connect(endpoints_[index], loop_.serving([self = shared_from_this(),
                                                             index](const asio::error_code& error) {
        if (!self->done_) return;
        if (!error) return self->finish(std::move(*self->socket_));
        if (index + 1 < self->endpoints_.size()) {
            self->socket_.emplace(self->loop_.context());
            return self->connect_to(index + 1);
        }
        const bool is_refused = error == asio::error::connection_refused;
        self->finish(self->error_of(is_refused ? Errc::kNotFound : Errc::kIo, error.message()));
    }));
}

void PeerDial::finish(Result<tcp::socket> result) {
    if (!done_) return;
    const Done done = std::exchange(done_, nullptr);
    const auto self = shared_from_this();
    cancel();
    done(std::move(result));
}

void PeerDial::cancel() {
    done_ = nullptr;
    // async_connect() may still be at work on the socket: closed, but kept until it is told.
    if (socket_) {
        asio::error_code error;
        socket_->close(error);
    }
    const auto self = shared_from_this();
    loop_.cancel(std::exchange(timer_, 0));
}

Error PeerDial::error_of(Errc code, const std::string& cause) const {
    return {code, "connect to " + address_ + ": " + cause};
}

}  // namespace walrus::net
