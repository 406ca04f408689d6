// TLS of a connection, from its first bytes until its handshake is done.
#include <asio/error.hpp>
#include <utility>

#include "walrus/net/connection.h"
#include "walrus/net/tls/tls_hello.h"

namespace walrus::net {

// Nothing was taken of them yet: a frame has more bytes than it takes to know.
void Connection::hear_first_bytes() {
    const Bytes first = in_.unread_bytes();
    const TlsHello hello = tls_hello(first);
    if (hello == TlsHello::kTooFew) return;
    may_speak_tls_ = false;
    if (hello == TlsHello::kYes) return speak_tls();
    if (!must_speak_tls_) return;
    in_memory_.release();
    const Bytes words = as_bytes(host_.options().plain_refusal);
    std::error_code error;
    if (!words.empty()) socket_.write_some({&words, 1}, error);
    refuse_insecure("the client does not use TLS, but this listener requires it");
}

void Connection::speak_tls() {
    tls_ = std::make_unique<TlsStream>(*host_.tls().context, socket_.fd(), TlsSide::kListener,
                                       std::string(as_text(in_.unread_bytes())));
    host_.counters().received_bytes -= in_.unread();  // It is no client's data.
    in_memory_.release();
    count_connection();
    read_on_ = ReadOn::kAtOnce;
    shakes_since_ms_ = last_activity_ms_;
}

bool Connection::shake_hands() {
    std::error_code error;
    tls_->shake_hands(error);
    note_read_on(error);
    if (TlsStream::would_block(error)) return false;
    last_activity_ms_ = host_.loop().now_ms();
    if (!error) {
        ++host_.counters().tls_connections;
        return true;
    }
    refuse_insecure(tls_->why().empty() ? "TLS: the client disconnected during the handshake"
                                        : tls_->why());
    return false;
}

bool Connection::refuse_tls() {
    // Behind its header the record has a ClientHello, where a command would have a letter.
    constexpr std::size_t kHeaderBytes = 5;
    constexpr std::byte kClientHello{1};
    const Bytes first = in_.unread_bytes();
    if (tls_ != nullptr || tls_hello(first) != TlsHello::kYes) return false;
    if (first.size() <= kHeaderBytes || first[kHeaderBytes] != kClientHello) return false;
    TlsStream::refuse(socket_.fd());
    refuse_insecure("the client uses TLS, but TLS is off for this listener (client_tls)");
    return true;
}

void Connection::note_read_on(const std::error_code& error) {
    if (!TlsStream::would_block(error))
        read_on_ = ReadOn::kAtOnce;
    else
        read_on_ = tls_->wants_write() ? ReadOn::kWritable : ReadOn::kReadable;
}

// It reads why before it sees the end, as far as it understands that.
void Connection::refuse_insecure(const std::string& why) {
    ++host_.counters().tls_refused;
    const std::string from = socket_.peer_host();
    host_.tell_insecure(from.empty() ? "a client" : from, why);
    take_no_more();
    linger();
}

bool Connection::is_overdue(std::uint64_t now_ms) const {
    const bool shakes = tls_ != nullptr ? !tls_->is_open() : may_speak_tls_ && must_speak_tls_;
    return shakes && state_ == State::kOpen &&
           now_ms - shakes_since_ms_ >= host_.options().handshake_timeout_ms;
}

}  // namespace walrus::net
