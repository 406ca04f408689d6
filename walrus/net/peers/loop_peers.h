// LoopPeers: the peer connections of one event loop other than the main one.
//
// The main loop decides which process is a peer, and where it is.  While its first connection to a
// peer is open, this loop has a data and a control connection to the same address.  The main loop
// also accepts the connections of the peers' loops, and passes each of them on after its greeting.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "walrus/base/random.h"
#include "walrus/net/peers/peer_transport.h"

namespace walrus::net {

struct PeerContext;
class PeerLink;
class PeerVisitor;

// A PeerTransport creates and closes it.  Unless noted otherwise, only its own loop may use it.
class LoopPeers final : public FrameSender, public std::enable_shared_from_this<LoopPeers> {
public:
    // It runs on `main.options.loops[index]`.
    LoopPeers(const PeerContext& main, std::size_t index);
    ~LoopPeers() override;
    LoopPeers(const LoopPeers&) = delete;
    LoopPeers& operator=(const LoopPeers&) = delete;
    LoopPeers(LoopPeers&&) = delete;
    LoopPeers& operator=(LoopPeers&&) = delete;

    // Without a receiver, frames are dropped.  Any loop may get any frame of a peer's further
    // loops.
    void set_receiver(FrameReceiver receiver);
    // Returns false if frames to `peer` have to go through the main loop's transport.
    bool is_connected(PeerId peer) const;
    void send(PeerId to, std::uint8_t channel, std::string frame) override;
    void send_shared(PeerId to, std::uint8_t channel, std::span<const Payload> front,
                     std::string rest) override;
    void send_control(PeerId to, std::uint8_t channel, std::string frame) override;
    void close();

    // --- on the main loop ---
    AsioLoop& loop() const { return loop_; }
    // Connects to `peer` at a numeric address, or disconnects if the address is empty.
    void post_address(const PeerContext& main, PeerId peer, std::string address);
    // Takes over the connection of `visitor`, in place of an earlier one in that peer's slot.
    void post_accepted(PeerVisitor& visitor, std::uint8_t slot);
    // Makes new outgoing connections use these certificates.
    void post_tls(std::shared_ptr<const TlsContext> tls);
    void post_secret_policy(SecretPolicy policy);
    void post_close_accepted(PeerId peer);
    PeerStats stats() const;

private:
    class Accepted;

    // Runs `work` on this loop, unless it has been closed by then.
    void post(std::function<void()> work);
    void sweep();

    AsioLoop& loop_;
    const std::uint8_t data_slot_;
    SeededRandom random_;
    const std::shared_ptr<PeerContext> context_;
    const std::unique_ptr<Accepted> accepted_;
    std::map<PeerId, std::shared_ptr<PeerLink>> links_;
    TimerId sweep_timer_ = 0;
    bool is_closed_ = false;

    mutable std::mutex mutex_;
    PeerStats published_stats_;  // It is guarded by `mutex_`.
};

}  // namespace walrus::net
