// Transport: frames between the nodes of a cluster, and questions of nodes that do not belong to
// one yet.
//
// It may lose, delay, repeat and reorder frames, as a network does; it never changes them.  All of
// it is used on the loop, and calls back on the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "walrus/base/payload.h"
#include "walrus/base/result.h"

namespace walrus::net {

using PeerId = std::uint64_t;  // Of a node; 0 is nobody.

// A member of another cluster dials this node and looks for one of that cluster's.
struct PeerClaim {
    std::uint64_t cluster = 0;
    PeerId from = 0;           // That member.
    std::string address = {};  // Where it listens.
    PeerId node = 0;           // Whom it looks for.
};

// The text of `frame` lives until this returns; Payload::part() keeps some.
using FrameReceiver = std::function<void(PeerId from, std::uint8_t channel, const Payload& frame)>;

// What a node does with what comes in.
struct TransportHandlers {
    FrameReceiver receive;
    // The peer was connected and is not any more, and nobody listens where it was: its process has
    // ended.  A hint, and often none comes: a machine that lost its power says nothing.
    std::function<void(PeerId peer)> lost;
    // A question of ask(), from somebody who need not be a member; `answer` may be called later,
    // once.
    std::function<void(std::string question, std::function<void(std::string)> answer)> asked;
    // Told at each attempt, also when this node belongs to no cluster.
    std::function<void(const PeerClaim& claim)> claimed;
    // The highest cluster version that this broker supports.  The handshake announces it.
    std::uint8_t max_cluster_version = 0;
    // Returns true if frames may be exchanged with a peer that has announced this version. Releases
    // up to 0.6.0 announce 0.  Without this handler, every peer is accepted.
    std::function<bool(PeerId peer, std::uint32_t max_cluster_version)> accepts = {};
};

class FrameSender {
public:
    virtual ~FrameSender() = default;

    // Frames of one channel and peer come in order or not at all, unless a connection breaks.
    // Dropped when the peer is not known, not connected, or has too much unsent.
    virtual void send(PeerId to, std::uint8_t channel, std::string frame) = 0;
    // The same for a frame that begins with pieces which need not be copied.
    virtual void send_shared(PeerId to, std::uint8_t channel, std::span<const Payload> front,
                             std::string rest) {
        std::string frame;
        for (const Payload& piece : front) frame += piece.text();
        send(to, channel, std::move(frame) + rest);
    }
    // Sends a frame that must not wait behind data, such as a Raft message or a heartbeat.  The
    // frame may overtake frames of send(), and the frames queued by send() never cause its loss.
    virtual void send_control(PeerId to, std::uint8_t channel, std::string frame) {
        send(to, channel, std::move(frame));
    }
};

class Transport : public FrameSender {
public:
    // Before anything else.
    virtual void set_handlers(TransportHandlers handlers) = 0;
    // Where a peer is: "host:port".  Another address replaces the former one.
    virtual void set_peer(PeerId peer, const std::string& address) = 0;
    // Its connections go; what comes from it is thrown away.
    virtual void remove_peer(PeerId peer) = 0;

    // One question to whoever listens at `address`, before this node belongs to a cluster.
    // kTimeout: no answer; kUnsupported: it speaks another version; kIo: nobody is there;
    // kInvalidArgument: not an address, or one side does not let the other in (TLS or the
    // cluster secret).
    // kBusy: the DNS lookup of the address is still running, so a later call may succeed.
    virtual void ask(const std::string& address, std::string question, std::uint64_t timeout_ms,
                     std::function<void(Result<std::string>)> done) = 0;
};

}  // namespace walrus::net
