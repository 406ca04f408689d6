#include "walrus/node/admin/http_connection.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <tuple>
#include <utility>

#include "walrus/net/tls/tls_hello.h"

namespace walrus::node {
namespace {

constexpr std::uint64_t kLingerMs = 1'000;
constexpr std::size_t kSocketReadBytes = std::size_t{16} << 10;

// Returns the number of bytes that recv(2) or send(2) moved, and whether the call would block.
std::pair<std::size_t, bool> transfer_outcome(ssize_t result) {
    if (result >= 0) return {static_cast<std::size_t>(result), false};
    return {0, errno == EAGAIN || errno == EINTR};
}

}  // namespace

HttpConnection::HttpConnection(int socket, std::string peer_address,
                               std::shared_ptr<const net::TlsContext> tls, std::uint64_t now_ms)
    : socket_(socket),
      peer_address_(std::move(peer_address)),
      tls_context_(std::move(tls)),
      since_ms_(now_ms),
      deadline_ms_(now_ms + kIdleTimeoutMs) {}

std::shared_ptr<HttpExchange> HttpConnection::advance(std::uint64_t now_ms) {
    for (bool has_progress = true; has_progress && !is_closed();) {
        switch (state_) {
            case State::kDetectingTls: has_progress = detect_tls(now_ms); break;
            case State::kHandshake: has_progress = shake_hands(now_ms); break;
            case State::kReading:
                has_progress = read_request(now_ms);
                if (exchange_ != nullptr) return exchange_;
                break;
            case State::kProcessing: has_progress = take_response(now_ms); break;
            case State::kWriting:
                has_progress = write_response(now_ms);
                if (exchange_ != nullptr) return exchange_;
                break;
            case State::kLingering: has_progress = linger(); break;
        }
    }
    if (state_ != State::kProcessing && now_ms >= deadline_ms_) close();
    return nullptr;
}

void HttpConnection::close() {
    if (is_closed()) return;
    tls_.reset();
    stream_.reset();
    exchange_.reset();  // A worker skips a queued exchange that has no connection.
    ::close(std::exchange(socket_, -1));
}

short HttpConnection::events() const {
    if (state_ == State::kProcessing) return 0;
    if (state_ == State::kLingering) return POLLIN;
    return (tls_ ? tls_->wants_write() : state_ == State::kWriting) ? POLLOUT : POLLIN;
}

bool HttpConnection::is_due(std::uint64_t now_ms) const {
    return exchange_ != nullptr ? exchange_->is_done.load() : now_ms >= deadline_ms_;
}

std::size_t HttpConnection::buffered_bytes() const {
    return input_.size() + output_.size() + stream_bytes_ +
           (exchange_ != nullptr ? exchange_->request.size() : 0);
}

void HttpConnection::enter(State state, std::uint64_t now_ms, std::uint64_t timeout_ms) {
    state_ = state;
    since_ms_ = now_ms;
    deadline_ms_ = now_ms + timeout_ms;
}

bool HttpConnection::receive(std::uint64_t now_ms) {
    std::array<std::byte, kSocketReadBytes> buffer{};
    std::size_t size = 0;
    bool would_block = false;
    if (tls_) {
        std::error_code error;
        size = tls_->read_some(buffer, error);
        would_block = net::TlsStream::would_block(error);
    } else {
        std::tie(size, would_block) =
            transfer_outcome(::recv(socket_, buffer.data(), buffer.size(), 0));
    }
    if (size == 0) {
        if (!would_block) close();
        return false;
    }
    if (input_.empty()) enter(state_, now_ms, kTransferTimeoutMs);
    input_ += as_text(Bytes(buffer).first(size));
    return true;
}

bool HttpConnection::detect_tls(std::uint64_t now_ms) {
    const net::TlsHello hello = net::tls_hello(as_bytes(std::string_view(input_)));
    if (hello == net::TlsHello::kTooFew) return receive(now_ms);
    if (hello == net::TlsHello::kNo) {
        state_ = State::kReading;
    } else if (tls_context_ == nullptr) {
        net::TlsStream::refuse(socket_);
        begin_lingering(now_ms);
    } else {
        tls_.emplace(*tls_context_, socket_, net::TlsSide::kListener, std::exchange(input_, {}));
        state_ = State::kHandshake;
    }
    return true;
}

bool HttpConnection::shake_hands(std::uint64_t now_ms) {
    if (!tls_) return false;
    std::error_code error;
    tls_->shake_hands(error);
    if (tls_->is_open()) {
        state_ = State::kReading;
        return true;
    }
    if (net::TlsStream::would_block(error)) return false;
    begin_lingering(now_ms);
    return true;
}

bool HttpConnection::read_request(std::uint64_t now_ms) {
    if (const auto size = framer_.scan(input_)) {
        exchange_ = std::make_shared<HttpExchange>();
        exchange_->request = input_.substr(0, *size);
        exchange_->peer_address = peer_address_;
        if (tls_) exchange_->certified_name = tls_->certified_name();
        exchange_->closes_connection = !framer_.allows_keep_alive();
        input_ = input_.substr(*size);
        framer_ = {};
        sent_continue_ = false;
        enter(State::kProcessing, now_ms, 0);
        return true;
    }
    if (framer_.awaits_continue() && !std::exchange(sent_continue_, true)) {
        output_ = "HTTP/1.1 100 Continue\r\n\r\n";
        enter(State::kWriting, now_ms, kTransferTimeoutMs);
        return true;
    }
    return receive(now_ms);
}

bool HttpConnection::take_response(std::uint64_t now_ms) {
    if (!exchange_->is_done) return false;
    output_ = std::move(exchange_->response);
    closes_after_output_ = exchange_->closes_connection;
    stream_ = std::move(exchange_->stream);
    stream_bytes_ = stream_ == nullptr ? 0 : stream_->held_bytes();
    exchange_.reset();
    enter(State::kWriting, now_ms, kTransferTimeoutMs);
    return true;
}

bool HttpConnection::write_response(std::uint64_t now_ms) {
    const Bytes unsent = as_bytes(std::string_view(output_).substr(sent_bytes_));
    if (unsent.empty()) {
        std::string().swap(output_);  // Frees a large response.
        sent_bytes_ = 0;
        if (stream_ != nullptr) {
            exchange_ = std::make_shared<HttpExchange>();
            exchange_->stream = std::move(stream_);
            exchange_->closes_connection = closes_after_output_;
            enter(State::kProcessing, now_ms, 0);
            return true;
        }
        enter(State::kReading, now_ms, input_.empty() ? kIdleTimeoutMs : kTransferTimeoutMs);
        if (closes_after_output_) begin_lingering(now_ms);
        return true;
    }
    std::size_t size = 0;
    bool would_block = false;
    if (tls_) {
        std::error_code error;
        size = tls_->write_some({&unsent, 1}, error);
        would_block = net::TlsStream::would_block(error);
    } else {
        std::tie(size, would_block) =
            transfer_outcome(::send(socket_, unsent.data(), unsent.size(), MSG_NOSIGNAL));
    }
    if (size == 0) {
        if (!would_block) close();
        return false;
    }
    sent_bytes_ += size;
    enter(State::kWriting, now_ms, kTransferTimeoutMs);
    return true;
}

// Closing a socket with unread input resets the connection, and the client may lose the response.
// So the connection stops sending first, and discards input until the client closes its side.
void HttpConnection::begin_lingering(std::uint64_t now_ms) {
    if (tls_ && tls_->is_open()) tls_->end_sending();
    ::shutdown(socket_, SHUT_WR);
    enter(State::kLingering, now_ms, kLingerMs);
}

bool HttpConnection::linger() {
    std::array<std::byte, kSocketReadBytes> discarded{};
    const auto [size, would_block] =
        transfer_outcome(::recv(socket_, discarded.data(), discarded.size(), 0));
    if (size == 0 && !would_block) close();
    return false;
}

}  // namespace walrus::node
