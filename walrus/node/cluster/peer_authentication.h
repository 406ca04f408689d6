// PeerAuthentication: puts the cluster secret into force without stopping the cluster.
//
// Brokers get the secret one at a time.  So a broker that is already a member keeps talking to each
// of its present peers without the secret, until that peer has proved it.  It admits no other
// broker without the secret.  When the last peer has proved it, a file in the data directory ends
// this transition for good.  A broker that was created with the secret has no transition.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "walrus/base/result.h"
#include "walrus/env/env.h"
#include "walrus/net/loop.h"
#include "walrus/net/peers/peer_transport.h"

namespace walrus::node {

// Used on the main loop.
class PeerAuthentication {
public:
    // Everything here must outlive the object.
    struct Parts {
        net::Loop& loop;
        net::PeerTransport& transport;  // It must already know the members.
        env::Env& disk;
        std::string directory;
        bool is_new_member = false;  // This start has created the member.
        // Returns true while a peer can be rolled back to a release without cluster secrets.
        std::function<bool()> may_roll_back;
    };

    explicit PeerAuthentication(Parts parts) : parts_(std::move(parts)) {}
    ~PeerAuthentication() { parts_.loop.cancel(timer_); }
    PeerAuthentication(const PeerAuthentication&) = delete;
    PeerAuthentication& operator=(const PeerAuthentication&) = delete;

    // Uses `secret`, which may be null, for new connections.  If the disk fails, nothing changes.
    Status use(net::ClusterSecretPtr secret);
    // Returns which peers can still connect without the secret and why, or "" if there are none.
    std::string describe_transition() const;

private:
    struct Exemption {
        bool has_proved = false;  // It is the result of the latest probe.
        bool is_probing = false;
        std::string cause = "it has not responded yet";
    };

    // Asks each exempt peer for a proof of the secret, and repeats that until none is left.
    void probe();
    void on_probed(net::PeerId peer, const Result<std::string>& response);
    // Passes the exemptions to the transport, and records the end of the transition.
    void publish();

    const Parts parts_;
    net::ClusterSecretPtr secret_;
    std::map<net::PeerId, Exemption> exempt_;
    bool is_recorded_ = false;
    net::TimerId timer_ = 0;
    const std::shared_ptr<bool> alive_ = std::make_shared<bool>();  // Probes hold a weak reference.
};

}  // namespace walrus::node
