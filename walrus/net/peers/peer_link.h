// PeerLink: the way to one peer: dials, greets, sends, and dials again when it broke.
//
//   waiting -> dialing -> greeting -> open
//      ^----------+----------+---------+   after a pause that grows with the failures in a row
//
// While a data link is open, it owns a second link for control frames.  Only the first link to a
// peer reports events, because the further ones say nothing new about the peer.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/net/peers/peer_context.h"
#include "walrus/net/peers/peer_dial.h"
#include "walrus/net/peers/peer_wire.h"

namespace walrus::net {

// On the loop.
class PeerLink final : public PeerWireUser, public std::enable_shared_from_this<PeerLink> {
public:
    // A further link has a slot (peer_frame.h).
    PeerLink(PeerContextPtr context, PeerId peer, std::optional<std::uint8_t> slot = std::nullopt)
        : context_(std::move(context)), peer_(peer), slot_(slot) {}

    // Dials there, at once; a connection to elsewhere goes.
    void set_address(const std::string& address);
    const std::string& address() const { return address_; }
    void send(std::uint8_t channel, std::span<const Payload> front, std::string rest);
    // Uses the control link if that is open, and this link otherwise.
    void send_control(std::uint8_t channel, std::string frame);
    void sweep(std::uint64_t now_ms);
    // For good.
    void close();
    // The peer has just shown that it is there: no use in waiting.
    void hurry();

    bool is_open() const { return state_ == State::kOpen; }
    PeerStatus status() const;

    void on_frame(const PeerFrame& frame) override;
    void on_broken(std::string_view why) override;
    void on_insecure(std::string_view why) override;

private:
    enum class State : std::uint8_t { kWaiting, kDialing, kGreeting, kOpen, kClosed };
    enum class Traffic : std::uint8_t { kData, kControl };

    void dial();
    void on_dialed(Result<asio::ip::tcp::socket> socket);
    void on_welcome(std::uint8_t max_cluster_version);
    void on_refusal(std::string_view payload);
    void on_pong(std::string_view payload);
    void retry(std::string_view why);
    void dial_after(std::uint64_t delay_ms);
    void tell_lost();
    void disconnect();
    void tell(PeerEvent event);
    void open_control(std::uint8_t slot);
    // Queues a message, or counts it as dropped.
    void enqueue(std::uint8_t channel, std::span<const Payload> front, std::string rest,
                 Traffic traffic);
    bool has_room(std::size_t bytes, bool may_use_reserve);

    const PeerContextPtr context_;
    const PeerId peer_;
    const std::optional<std::uint8_t> slot_;
    std::shared_ptr<PeerLink> control_;
    std::uint64_t reserve_used_bytes_ = 0;  // Since the queue was last below its limit.
    std::string address_;
    std::string numeric_address_;  // The connection leads there.
    State state_ = State::kWaiting;
    std::shared_ptr<PeerDial> dial_;
    std::shared_ptr<PeerWire> wire_;
    TimerId retry_timer_ = 0;
    std::uint32_t failures_ = 0;  // In a row.
    std::uint64_t greeted_ms_ = 0;
    std::uint64_t opened_ms_ = 0;
    bool may_be_lost_ = false;      // It was open, and is not again.
    bool is_nobody_there_ = false;  // The last attempt was refused by the machine.
    std::uint64_t round_trip_ms_ = 0;
    std::optional<std::uint64_t> pong_at_ms_;
    // What was told already, so that it is told once.
    std::optional<PeerRefusalReason> told_refusal_;
    std::string told_insecure_;
    bool told_unreachable_ = false;
    bool told_full_ = false;
};

}  // namespace walrus::net
