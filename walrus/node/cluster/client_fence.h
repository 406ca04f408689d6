// ClientFence: sends clients away from a broker that the cluster has left behind.
//
// Such a broker may be unable to learn the new leaders, so it can neither finish a pending request
// nor respond correctly to Metadata or FindCoordinator.  Clients already know how to leave a broker
// that closes their connections, and they do so without waiting for a request timeout.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "walrus/base/mutex.h"
#include "walrus/cluster/member/member.h"
#include "walrus/net/frame_server.h"
#include "walrus/net/peers/peer_transport.h"
#include "walrus/node/platform/platform.h"

namespace walrus::node {

// Used on the main loop.  It has a watchdog thread, because a hung disk can block the loop itself,
// for example in a page fault or in a write to the server log.
class ClientFence {
public:
    // All references must outlive the fence, and the list of listeners must not change.
    struct Parts {
        Platform& platform;
        const member::ClusterMember& member;
        const net::PeerTransport& transport;
        const std::vector<std::unique_ptr<net::FrameServer>>& listeners;
        std::uint64_t session_timeout_ms = 0;
        std::function<std::string()> other_reason;  // It returns "" if there is none.
    };

    explicit ClientFence(const Parts& parts);
    ~ClientFence();
    ClientFence(const ClientFence&) = delete;
    ClientFence& operator=(const ClientFence&) = delete;

    // Returns why clients are rejected, or "" while they are served.
    const std::string& reason() const { return reason_; }

private:
    // Opens or closes the listeners, and schedules the next check.
    void check();
    // Returns true if a majority responds to this broker's pings, but cannot connect to it.
    bool is_peer_port_blocked() const;
    // Disconnects the clients if the main loop has stalled.  The watchdog calls it.
    void check_stall();

    const Parts parts_;
    net::TimerId timer_ = 0;
    std::string reason_;
    std::uint32_t blocked_checks_ = 0;

    Mutex mutex_;  // Guards the next two fields.
    std::uint64_t loop_stall_ms_ = 0;
    bool can_fail_over_ = false;
    std::shared_ptr<const void> watchdog_;
};

}  // namespace walrus::node
