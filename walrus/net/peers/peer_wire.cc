#include "walrus/net/peers/peer_wire.h"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <array>
#include <asio/buffer.hpp>
#include <asio/error.hpp>
#include <utility>

#include "walrus/base/printable.h"

namespace walrus::net {
namespace {

// As many as asio hands to one sendmsg().
constexpr std::size_t kPieces = 64;
// Reads of one connection before others get their turn.
constexpr int kReadsPerTurn = 16;
// The receiver of a smaller frame computes a checksum faster than it could derive one.
constexpr std::size_t kMinSummedBytes = 4 << 10;
constexpr const char* kNoPeer =
    "it does not use the peer protocol; the address may be a client listener";
constexpr const char* kHearsTls = "TLS: the peer uses TLS, but this broker does not";

}  // namespace

PeerWire::PeerWire(PeerContextPtr context, asio::ip::tcp::socket socket, TlsSide side,
                   std::uint32_t max_frame_bytes)
    : context_(std::move(context)),
      side_(side),
      socket_(std::move(socket)),
      in_(blocks_, LengthOrder::kLittleEndian, max_frame_bytes) {}

void PeerWire::start(PeerWireUser& user, std::unique_ptr<TlsStream> tls) {
    user_ = &user;
    tls_ = std::move(tls);
    last_sign_ms_ = context_->loop.now_ms();
    asio::error_code error;
    socket_->non_blocking(true, error);
    socket_->set_option(asio::ip::tcp::no_delay(true), error);
    // The kernel's own opinion of a dead peer, behind ours.
    const auto dead_ms = static_cast<unsigned>(4 * context_->options.silence_ms);
    ::setsockopt(socket_->native_handle(), IPPROTO_TCP, TCP_USER_TIMEOUT, &dead_ms, sizeof dead_ms);
    const auto& settings = side_ == TlsSide::kDialer ? context_->dial_tls : context_->tls;
    if (settings != nullptr && tls_ == nullptr) {
        tls_ = std::make_unique<TlsStream>(*settings, socket_->native_handle(), side_);
        flush_later();  // The dialer speaks first.
    }
    wait_readable();
}

// --- in ---

void PeerWire::wait_readable() {
    if (std::exchange(waits_readable_, true)) return;
    socket_->async_wait(
        asio::ip::tcp::socket::wait_read,
        context_->loop.serving([self = shared_from_this()](const asio::error_code& error) {
            self->waits_readable_ = false;
            if (self->socket_ && !error) self->on_readable();
        }));
}

void PeerWire::on_readable() {
    if (is_draining_) return drain();
    if (!shake_hands()) {
        if (socket_) wait_readable();
        return;
    }
    is_reading_ = true;  // Frames point into the buffer: close() leaves it to us.
    int reads = 0;
    while (reads < kReadsPerTurn && socket_ && !is_draining_ && read_some()) ++reads;
    is_reading_ = false;
    if (!socket_) return in_.release();
    in_.settle();
    // What TLS has read ahead does not make the socket readable.
    if (tls_ != nullptr && reads == kReadsPerTurn) return read_later();
    wait_readable();
}

void PeerWire::read_later() {
    context_->loop.post_with_owner(shared_from_this(), [this] {
        if (socket_) on_readable();
    });
}

bool PeerWire::shake_hands() {
    if (tls_ == nullptr || tls_->is_open()) return true;
    asio::error_code error;
    tls_->shake_hands(error);
    const auto& admits = context_->options.admits_subject;
    if (!error && admits && !admits(tls_->certified_name())) {
        insecure("TLS: the certificate '" + printable(tls_->certified_name()) +
                 "' does not belong to a broker; if it does, add its principal to super.users");
        return false;
    }
    if (!error) {
        // If flush() has finished the handshake, TLS may have read the first frames ahead.
        read_later();
        flush_later();
        return true;
    }
    if (error != asio::error::would_block) {
        on_error(error);
    } else if (tls_->wants_write() && !waits_writable_) {
        wait_writable();
    }
    return false;
}

std::size_t PeerWire::receive(MutableBytes space, asio::error_code& error) {
    if (tls_ != nullptr) return tls_->read_some(space, error);
    return socket_->read_some(asio::mutable_buffer(space.data(), space.size()), error);
}

bool PeerWire::read_some() {
    const MutableBytes space = in_.prepare();
    asio::error_code error;
    const std::size_t bytes = receive(space, error);
    if (error == asio::error::would_block || error == asio::error::interrupted) return false;
    if (error) {
        on_error(error);
        return false;
    }
    in_.commit(bytes);
    context_->stats.received_bytes += bytes;
    last_sign_ms_ = context_->loop.now_ms();
    take_frames();
    return tls_ != nullptr ? !tls_->is_drained() : bytes == space.size();
}

void PeerWire::on_error(const asio::error_code& error) {
    if (tls_ != nullptr && !tls_->why().empty()) return insecure(tls_->why());
    if (hears_tls()) return insecure(kHearsTls);
    std::string why = error == asio::error::eof ? "closed by the peer" : error.message();
    if (tls_ != nullptr && !tls_->is_open())
        why += " during the TLS handshake; this broker uses TLS, and the peer may not";
    else if (side_ == TlsSide::kDialer && handshake_ && !has_taken_frame_)
        why +=
            " before it proved the cluster secret; it has stopped, or it may run release 0.6.0 or "
            "older";
    broken(why);
}

// A record of TLS instead of a first frame, whose length it would be.
bool PeerWire::hears_tls() const {
    constexpr std::uint32_t kFirstType = 0x14;
    constexpr std::uint32_t kLastType = 0x17;
    if (tls_ != nullptr || has_taken_frame_ || in_.unread() < kPeerLengthBytes) return false;
    const std::uint32_t type = in_.length() & 0xFF;
    return type >= kFirstType && type <= kLastType && (in_.length() >> 8 & 0xFF) == 3;
}

void PeerWire::take_frames() {
    while (socket_ && !is_draining_) {
        Bytes bytes;
        switch (in_.next(bytes)) {
            case ReceiveBuffer::Cut::kNeedMore: return;
            case ReceiveBuffer::Cut::kBadLength:
                if (hears_tls()) return insecure(kHearsTls);
                if (!has_taken_frame_) return bad_input(kNoPeer);
                return bad_input("frame of " + std::to_string(in_.length()) +
                                 " bytes is above the limit");
            case ReceiveBuffer::Cut::kFrame: break;
        }
        auto frame = decode_peer_frame(bytes);
        if (!frame) return bad_input(has_taken_frame_ ? "corrupt frame" : kNoPeer);
        const bool is_first = !std::exchange(has_taken_frame_, true);
        if (is_first && side_ == TlsSide::kListener && frame->kind == PeerFrameKind::kSecret)
            handshake_.emplace(context_->options.secret_policy.secret);
        if (handshake_ && !handshake_->is_proved()) {
            continue_handshake(*frame);
            continue;
        }
        if (bytes.size() >= kMinSummedBytes)
            frame->summed = {in_.keep(bytes), frame->payload, payload_crc(bytes)};
        if (!is_finishing_) user_->on_frame(*frame);
    }
}

void PeerWire::continue_handshake(const PeerFrame& frame) {
    const auto step =
        static_cast<SecretStep>(frame.kind == PeerFrameKind::kSecret ? frame.channel : 0);
    const auto response = handshake_->receive({step, std::string(frame.payload)},
                                              tls_ ? tls_->channel_binding() : "");
    if (response) send(*response);
    if (handshake_->is_proved() && send_greeting_) std::exchange(send_greeting_, nullptr)();
    if (handshake_->failure().empty()) return;
    flush();
    if (socket_ && !is_draining_) insecure(handshake_->failure());
}

void PeerWire::bad_input(std::string_view why) {
    ++context_->stats.bad_input;
    broken(why);
}

// The other side reads why before it sees the end, and its last words do not reset the connection.
void PeerWire::insecure(std::string_view why) {
    const std::string reason(why);  // It may go with TLS, which goes with close().
    is_finishing_ = true;
    is_draining_ = true;
    out_.clear();
    asio::error_code error;
    socket_->shutdown(asio::ip::tcp::socket::shutdown_send, error);
    if (user_ != nullptr) user_->on_insecure(reason);
}

void PeerWire::drain() {
    std::array<std::byte, 4096> space;  // NOLINT: nobody reads it.
    asio::error_code error;
    for (int i = 0; i < kReadsPerTurn && !error; ++i)
        socket_->read_some(asio::buffer(space), error);
    if (!error || error == asio::error::would_block) return wait_readable();
    broken("closed by the peer");
}

// --- out ---

void PeerWire::send(PeerFrameKind kind, std::uint8_t channel, std::string payload,
                    std::span<const Payload> front) {
    if (!socket_ || is_finishing_) return;
    std::string header;
    append_peer_header(header, {.kind = kind, .channel = channel, .payload = payload}, front);
    out_.push(std::move(header));
    for (const Payload& piece : front) out_.share(piece);
    out_.push(std::move(payload));
    flush_later();
}

void PeerWire::send(const SecretMessage& message) {
    send(PeerFrameKind::kSecret, static_cast<std::uint8_t>(message.step), message.payload);
}

void PeerWire::greet(PeerFrameKind kind, std::uint8_t channel, std::string payload,
                     ClusterSecretPtr secret) {
    if (secret == nullptr) return send(kind, channel, std::move(payload));
    send_greeting_ = [=, this] { send(kind, channel, payload); };
    send(handshake_.emplace(std::move(secret)).begin());
}

void PeerWire::flush_later() {
    if (waits_writable_ || std::exchange(flush_is_due_, true)) return;
    context_->loop.post_with_owner(shared_from_this(), [this] {
        flush_is_due_ = false;
        if (socket_ && !waits_writable_) flush();
    });
}

void PeerWire::flush() {
    if (is_draining_ || !shake_hands()) return;
    std::array<Bytes, kPieces> pieces;
    while (!out_.empty()) {
        const std::size_t count = out_.gather(pieces);
        asio::error_code error;
        const std::size_t bytes = write_some({pieces.data(), count}, error);
        if (error == asio::error::would_block) return wait_writable();
        if (error == asio::error::interrupted) continue;
        if (error) return on_error(error);
        out_.consume(bytes);
        context_->stats.sent_bytes += bytes;
    }
    shut_when_sent();
}

std::size_t PeerWire::write_some(std::span<const Bytes> pieces, asio::error_code& error) {
    if (tls_ != nullptr) return tls_->write_some(pieces, error);
    std::array<asio::const_buffer, kPieces> buffers;
    for (std::size_t i = 0; i < pieces.size(); ++i)
        buffers[i] = asio::const_buffer(pieces[i].data(), pieces[i].size());
    const std::size_t bytes = socket_->write_some(
        std::span<const asio::const_buffer>(buffers.data(), pieces.size()), error);
    written_bytes_ += bytes;
    return bytes;
}

void PeerWire::wait_writable() {
    waits_writable_ = true;
    socket_->async_wait(
        asio::ip::tcp::socket::wait_write,
        context_->loop.serving([self = shared_from_this()](const asio::error_code& error) {
            self->waits_writable_ = false;
            if (self->socket_ && !error) self->flush();
        }));
}

// --- the end ---

void PeerWire::finish() {
    if (std::exchange(is_finishing_, true)) return;
    flush_later();
}

void PeerWire::shut_when_sent() {
    if (!is_finishing_) return;
    if (tls_ != nullptr) tls_->end_sending();
    asio::error_code error;
    socket_->shutdown(asio::ip::tcp::socket::shutdown_send, error);
}

void PeerWire::broken(std::string_view why) {
    PeerWireUser* const user = user_;
    const std::string reason(why);
    const auto self = shared_from_this();
    close();
    if (user != nullptr) user->on_broken(reason);
}

std::unique_ptr<DetachedWire> PeerWire::detach() {
    if (!socket_) return nullptr;
    asio::error_code error;
    const asio::ip::tcp protocol = socket_->local_endpoint(error).protocol();
    StreamSocket released(socket_->release(error));
    std::unique_ptr<DetachedWire> detached;
    if (released)
        detached = std::make_unique<DetachedWire>(
            DetachedWire{std::move(released), protocol, std::move(tls_)});
    close();
    return detached;
}

void PeerWire::close() {
    if (!socket_) return;
    user_ = nullptr;
    asio::error_code error;
    // After a normal close the kernel keeps sending, and old heartbeats would pass for new ones.
    if (side_ == TlsSide::kDialer &&
        context_->loop.now_ms() - last_sign_ms_ >= context_->options.silence_ms / 2)
        socket_->set_option(asio::socket_base::linger(true, 0), error);
    socket_->close(error);
    // The wire may outlive the transport and the loop; the socket may not.
    tls_.reset();
    socket_.reset();
    out_.clear();
    if (!is_reading_) in_.release();
}

// A dead peer's kernel takes nothing, a stopped process's takes until its buffer is full; so only
// one that takes and leaves more to be taken is alive by that.
void PeerWire::sweep(std::uint64_t now_ms) {
    if (!socket_) return;
    in_.forget_large();
    int in_kernel = 0;
    if (::ioctl(socket_->native_handle(), SIOCOUTQ, &in_kernel) != 0) return;
    const std::uint64_t written = tls_ == nullptr ? written_bytes_ : tls_->written_bytes();
    const std::uint64_t taken = written - static_cast<std::uint64_t>(in_kernel);
    const bool has_backlog = in_kernel > 0 || !out_.empty();
    if (has_backlog && taken > taken_bytes_) last_sign_ms_ = now_ms;
    taken_bytes_ = taken;
}

}  // namespace walrus::net
