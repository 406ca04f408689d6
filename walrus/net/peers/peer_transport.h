// PeerTransport: the Transport of a real node, over TCP, or TLS with certificates of both sides.
//
// A node dials each of its peers and sends its frames on that connection; the peer's frames come on
// the one that the peer dials.  So there is no question of who dials, no connection that both
// want to replace, and a way that is cut in one direction stays usable in the other.  Frames of
// send_control() use a second connection, so that they pass the socket buffers that hold data.
// Further event loops have connections of their own (loop_peers.h).
//
// Who a node is a member with is the metadata log's decision: a peer of the same cluster is let in
// unless it was removed, also when it is not known here yet, and the address that it tells is where
// it is answered.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "walrus/base/random.h"
#include "walrus/net/asio_loop.h"
#include "walrus/net/peers/cluster_secret.h"
#include "walrus/net/peers/peer_refusal.h"
#include "walrus/net/peers/transport.h"
#include "walrus/net/tls/tls_context.h"

namespace walrus::net {

class LoopPeers;

struct PeerEvent {
    enum class Kind : std::uint8_t {
        kConnected,     // Frames can be sent to the peer.
        kDisconnected,  // They are dropped from now on.
        kRefused,       // By the peer, with `refusal`; it is dialed again later.
        kAccepted,      // Frames of the peer can come.
        kGone,          // None come from now on.
    };
    Kind kind = {};
    PeerId peer = 0;
    PeerRefusal refusal = {};
    std::string message = {};  // What to do about a refusal.
};

// All of them, or none: then peers talk without TLS.
using PeerTlsFiles = TlsFiles;

// Says which peers have to prove the cluster secret.
struct SecretPolicy {
    ClusterSecretPtr secret = {};  // If it is null, no peer has to.
    // These members may still connect without the secret, while it is being introduced.
    std::set<PeerId> accepted_without = {};
    // These members are dialed without the secret, because they have not shown that they have it.
    std::set<PeerId> dialed_without = {};
};

using IpAddresses = std::vector<std::string>;

struct DnsOptions {
    // A connection attempt waits so long for the first lookup of a name.
    std::uint64_t timeout_ms = 2000;
    // A connection attempt starts a new lookup if the last result is older than this.
    std::uint64_t refresh_ms = 500;
    // Replaces the system's resolver.  It may block, and may run after the transport is gone.
    std::function<Result<IpAddresses>(const std::string& host)> lookup = {};
};

struct PeerTransportOptions {
    std::string host = "127.0.0.1";
    std::uint16_t port = 0;            // 0: any free one.
    std::string advertise_host = {};   // What peers are told; "": host.
    std::uint16_t advertise_port = 0;  // 0: the one that is listened on.
    PeerTlsFiles tls = {};
    PeerTlsFiles client_tls = {};  // For dialing.  If it is empty, `tls` is used.
    bool is_tls_mutual = true;     // Otherwise, only the listener presents a certificate.
    // If it is set, a peer's certificate must also have a subject for which this returns true.  Any
    // loop may call it.
    std::function<bool(const std::string& subject)> admits_subject = {};
    SecretPolicy secret_policy = {};

    std::uint32_t max_frame_bytes = 128 << 20;
    // Of one peer.  Frames are dropped while so much waits; one that finds less goes, whatever its
    // size.
    std::uint64_t max_unsent_bytes = 64 << 20;
    // Additional queue space for small frames and control frames once max_unsent_bytes is reached.
    // A failover of 100,000 partitions sends about 10 MB of small frames to each broker.
    std::uint64_t reserve_bytes = 32 << 20;
    std::uint32_t max_peers = 256;
    // Connections at one time of which nobody knows yet who it is, or who ask.
    std::uint32_t max_strangers = 64;
    std::uint32_t max_question_bytes = 64 << 10;

    DnsOptions dns = {};
    std::uint64_t connect_timeout_ms = 1000;  // It starts when the name is resolved.
    std::uint64_t greeting_timeout_ms = 2000;
    // Who begins on an empty disk counts on being dialed that often
    // (cluster/member/joining/claims.h).
    std::uint64_t retry_min_ms = 50;
    std::uint64_t retry_max_ms = 500;
    std::uint64_t ping_ms = 500;
    // A peer that shows no life for so long is disconnected and dialed again.
    std::uint64_t silence_ms = 2500;
    // How long a process may take to show that it lives, before another of its id replaces it.
    std::uint64_t probe_ms = 1000;
    // How long the answer to a stranger may take.
    std::uint64_t answer_timeout_ms = 60'000;

    // On the loop, not from inside of a call.
    std::function<void(const PeerEvent&)> on_event = {};

    // Further loops that get connections of their own.  They must run until the transport is gone.
    std::vector<AsioLoop*> loops = {};
};

// Counted since the start.
struct PeerStats {
    std::uint64_t sent_frames = 0;
    std::uint64_t sent_bytes = 0;
    std::uint64_t received_frames = 0;
    std::uint64_t received_bytes = 0;
    std::uint64_t dropped_unconnected = 0;
    std::uint64_t dropped_full = 0;
    std::uint64_t connects = 0;     // That were welcomed.
    std::uint64_t disconnects = 0;  // Of these.
    std::uint64_t refusals = 0;     // Said and heard, those of TLS too.
    std::uint64_t bad_input = 0;    // Connections that were closed for what came.

    void add(const PeerStats& other);
};

struct PeerStatus {
    PeerId peer = 0;
    std::string address = {};
    bool is_connected = false;  // We send to it.
    bool is_accepted = false;   // It sends to us.
    bool has_control_connection = false;
    std::uint64_t unsent_bytes = 0;
    std::uint64_t round_trip_ms = 0;           // Of the last ping.
    std::uint64_t since_pong_ms = UINT64_MAX;  // Since the peer last responded to a ping.
};

// Everything on the loop.  The destructor closes what is open, and waits only for the further
// loops; callbacks of ask() never run then.
class PeerTransport : public Transport {
public:
    // Listens from now on; refuses everybody until it has an identity and handlers.  kBusy: the
    // port is in use; kInvalidArgument: the host is not an address of this machine, or the files
    // of TLS cannot be used; kIo.
    static Result<std::unique_ptr<PeerTransport>> listen(AsioLoop& loop, Random& random,
                                                         PeerTransportOptions options);

    virtual std::uint16_t port() const = 0;
    virtual const std::string& address() const = 0;  // What peers are told.
    // From now on it talks to peers, as this node.  Once.
    virtual void set_identity(std::uint64_t cluster, PeerId self) = 0;
    // Names the clusters that this broker has left by a recovery.  Their brokers are told that they
    // were removed, which stops them.
    virtual void set_former_clusters(std::vector<std::uint64_t> clusters) = 0;
    // Reads the files of TLS again.  Connections that are open go on with what they have.
    // kInvalidArgument: the files cannot be used, and what was read before holds.
    virtual Status renew_tls() = 0;
    // Replaces the policy for new connections.
    virtual void set_secret_policy(SecretPolicy policy) = 0;
    // When this node's certificate ends, in seconds since 1970; 0: there is none.
    virtual std::int64_t tls_expires_s() const = 0;

    // Returns the connections of each of PeerTransportOptions::loops.
    virtual std::vector<LoopPeers*> loop_peers() const = 0;
    // The counts of the further loops can be as old as `ping_ms`.
    virtual PeerStats stats() const = 0;
    virtual std::vector<PeerStatus> peers() const = 0;
};

}  // namespace walrus::net
