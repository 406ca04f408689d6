// PeerWire: one TCP connection that carries frames both ways.
//
// TLS lives here alone, between the socket and the two buffers: nobody above sees a byte before the
// other side has shown who it is.  The handshake of the cluster secret also runs here.
#pragma once

#include <asio/ip/tcp.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/net/frame_queue.h"
#include "walrus/net/peers/peer_context.h"
#include "walrus/net/peers/peer_frame.h"
#include "walrus/net/receive_buffer.h"
#include "walrus/net/stream_socket.h"
#include "walrus/net/tls/tls_stream.h"

namespace walrus::net {

class PeerWireUser {
public:
    virtual ~PeerWireUser() = default;
    // `frame` lives until this returns; the wire may be closed meanwhile.
    virtual void on_frame(const PeerFrame& frame) = 0;
    // The connection broke or was fed garbage; nothing comes after this.
    virtual void on_broken(std::string_view why) = 0;
    // TLS or the handshake of the cluster secret failed, or only one side uses TLS.  The other side
    // is told as far as it can be, so on_broken() comes later, when it has hung up, unless the wire
    // is closed first.
    virtual void on_insecure(std::string_view why) = 0;
};

// An accepted connection on its way from the main loop to another one.
struct DetachedWire {
    StreamSocket socket;
    asio::ip::tcp protocol;
    std::unique_ptr<TlsStream> tls = {};  // It is null without TLS.
};

// On the loop.  asio may keep it longer than its owner, but then it is closed.
class PeerWire final : public std::enable_shared_from_this<PeerWire> {
public:
    // Of a connected socket.  `max_frame_bytes` limits what comes.
    PeerWire(PeerContextPtr context, asio::ip::tcp::socket socket, TlsSide side,
             std::uint32_t max_frame_bytes);

    // `user` is called until close(), never from inside of send().  `tls` continues the session of
    // a detached connection.
    void start(PeerWireUser& user, std::unique_ptr<TlsStream> tls = nullptr);
    // Closes the wire, but keeps its connection open.  Bytes that are buffered are discarded.
    // Returns null if the connection has already ended.
    std::unique_ptr<DetachedWire> detach();
    void set_limit(std::uint32_t max_frame_bytes) { in_.set_limit(max_frame_bytes); }
    // Goes out at the end of this turn of the loop, with what else was sent in it.  `front` comes
    // before `payload`.
    void send(PeerFrameKind kind, std::uint8_t channel, std::string payload,
              std::span<const Payload> front = {});
    // Sends the dialer's first frame.  With a `secret`, that waits until both sides have proved it.
    void greet(PeerFrameKind kind, std::uint8_t channel, std::string payload,
               ClusterSecretPtr secret);
    bool has_proved_secret() const { return handshake_ && handshake_->is_proved(); }
    std::uint64_t unsent_bytes() const { return out_.bytes(); }
    // Sends what is queued, then shuts our side; the user hears no more frames, only the end.
    void finish();
    void close();

    // Gives memory back, and sees whether the kernel still brings bytes to the peer.
    void sweep(std::uint64_t now_ms);
    // When the peer last gave a sign: a byte of its own, or taking from a backlog.
    std::uint64_t last_sign_ms() const { return last_sign_ms_; }

private:
    // Reads from the socket, through TLS if that is used.
    std::size_t receive(MutableBytes space, asio::error_code& error);

    void wait_readable();
    void wait_writable();
    void on_readable();
    void read_later();
    // False: not yet, or never.
    bool shake_hands();
    // False: nothing more can be read now.
    bool read_some();
    void on_error(const asio::error_code& error);
    bool hears_tls() const;
    void take_frames();
    // Passes a frame to the handshake of the cluster secret, and acts on the outcome.
    void continue_handshake(const PeerFrame& frame);
    void send(const SecretMessage& message);
    void drain();
    void flush_later();
    void flush();
    std::size_t write_some(std::span<const Bytes> pieces, asio::error_code& error);
    void shut_when_sent();
    void broken(std::string_view why);
    void bad_input(std::string_view why);
    void insecure(std::string_view why);

    const PeerContextPtr context_;
    const TlsSide side_;
    std::optional<asio::ip::tcp::socket> socket_;  // Nothing: closed.
    std::unique_ptr<TlsStream> tls_;               // On the socket; null: without.
    PeerWireUser* user_ = nullptr;
    std::optional<SecretHandshake> handshake_;
    std::function<void()> send_greeting_;  // A dialer calls it after the handshake.
    BlockPool blocks_;
    ReceiveBuffer in_;
    FrameQueue out_;
    bool is_reading_ = false;
    bool is_finishing_ = false;
    bool is_draining_ = false;  // What comes is thrown away.
    bool has_taken_frame_ = false;
    bool flush_is_due_ = false;
    bool waits_readable_ = false;
    bool waits_writable_ = false;
    std::uint64_t last_sign_ms_ = 0;
    std::uint64_t written_bytes_ = 0;  // Without TLS.
    std::uint64_t taken_bytes_ = 0;    // Of those, by the peer's kernel, at the last sweep.
};

}  // namespace walrus::net
