// PeerVisitor: a connection that somebody made to this node.
//
//   stranger -> (Hello) held while another process of its id is probed -> peer: its messages come
//            -> (Question) asking: one answer, then it ends
//            -> refused
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/net/peers/peer_context.h"
#include "walrus/net/peers/peer_wire.h"

namespace walrus::net {

class PeerVisitor;

// Who lets them in; outlives them as far as they are not closed.
class PeerVisitorHost {
public:
    virtual ~PeerVisitorHost() = default;
    // Calls welcome(), hold() or refuse(), now or later.
    virtual void on_hello(PeerVisitor& visitor) = 0;
    // A visitor that was probed lives.
    virtual void on_alive(PeerVisitor& visitor) = 0;
    // It is closed and wants to be forgotten.
    virtual void on_gone(PeerVisitor& visitor) = 0;
};

// On the loop.
class PeerVisitor final : public PeerWireUser, public std::enable_shared_from_this<PeerVisitor> {
public:
    PeerVisitor(PeerContextPtr context, PeerVisitorHost& host, asio::ip::tcp::socket socket,
                std::string from_address);

    void start() { wire_->start(*this); }
    // Continues a further connection that another loop has accepted with `hello`, and welcomes it.
    void resume(PeerHello hello, std::uint8_t slot, std::unique_ptr<TlsStream> tls);
    // Closes this visitor, and returns its connection for resume(), or null if that has ended.
    std::unique_ptr<DetachedWire> detach();
    void welcome();
    // Until the host has decided.
    void hold();
    void refuse(PeerRefusalReason reason);
    // Asks whether it lives: on_alive().
    void probe();
    void close();
    void sweep(std::uint64_t now_ms);

    const PeerHello& hello() const { return hello_; }
    std::uint8_t max_cluster_version() const { return max_cluster_version_; }
    const std::string& from_address() const { return from_address_; }
    bool is_stranger() const { return state_ != State::kPeer; }
    // Returns nothing for a peer's first connection.
    std::optional<std::uint8_t> slot() const { return slot_; }
    std::uint64_t since_ms() const { return since_ms_; }

    void on_frame(const PeerFrame& frame) override;
    void on_broken(std::string_view why) override;
    void on_insecure(std::string_view why) override;

private:
    enum class State : std::uint8_t { kStranger, kHeld, kPeer, kAsking, kEnding, kClosed };

    void on_greeting(const PeerFrame& frame);
    // Returns true if the visitor has proved the cluster secret, or if the broker that it claims to
    // be does not have to.  Otherwise, it rejects the visitor without revealing the cluster's id.
    bool authenticate(PeerId claimed);
    // Counts a rejection, and logs it with a rate limit, because the peer keeps dialing.
    void report_rejection(std::string_view why);
    void on_question(std::string_view payload);
    void on_peer_frame(const PeerFrame& frame);
    void answer(std::string text);
    void bad_input();
    void end();
    std::uint64_t patience_ms() const;

    const PeerContextPtr context_;
    PeerVisitorHost& host_;
    const std::string from_address_;
    const std::shared_ptr<PeerWire> wire_;
    State state_ = State::kStranger;
    PeerHello hello_;
    std::uint8_t max_cluster_version_ = 0;  // The Hello has announced it.
    std::optional<std::uint8_t> slot_;
    std::uint64_t since_ms_ = 0;  // When it came into this state.
};

}  // namespace walrus::net
