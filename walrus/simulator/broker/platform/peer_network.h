// PeerNetwork: gives simulated brokers a net::Transport on a testing::SimNetwork.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "walrus/net/peers/peer_transport.h"
#include "walrus/simulator/broker/platform/process_loop.h"
#include "walrus/simulator/broker/platform/uplink.h"
#include "walrus/simulator/broker/sim_context.h"
#include "walrus/testing/sim_network.h"

namespace walrus::broker_sim {

// In good weather, the frames between two brokers arrive in order, as on a TCP connection.  In bad
// weather, frames are also lost, repeated and overtaken, as the Transport contract allows.
class PeerNetwork {
public:
    using Observer = std::function<void(net::PeerId from, std::uint8_t channel, std::string_view)>;

    explicit PeerNetwork(SimContext& context);

    static std::string address_of(net::PeerId broker);
    // Returns the transport of a broker's process.  It receives on `loop` once it has an identity.
    std::unique_ptr<net::PeerTransport> listen(net::PeerId self, ProcessLoop& loop,
                                               std::function<void(const net::PeerEvent&)> on_event);
    // Drops the frames that the current process of `broker` sends from now on.
    void silence(net::PeerId broker);
    // Notifies the brokers that can reach `broker` that its process has exited.
    void report_exit(net::PeerId broker);

    // The links, for network partitions.
    testing::SimNetwork& links() { return links_; }
    Uplink& uplink(net::PeerId broker);
    void set_bad_weather(bool is_bad);
    bool has_bad_weather() const { return has_bad_weather_; }
    // `observer` sees every frame when it is sent.
    void observe(Observer observer) { observer_ = std::move(observer); }

private:
    class Endpoint;

    // Returns the endpoint of `to` if a connection from `from` would get through, or else null.
    Endpoint* reachable(net::PeerId from, net::PeerId to);

    SimContext& context_;
    testing::SimNetwork links_;
    const std::uint64_t latency_ns_;
    std::map<net::PeerId, Endpoint*> endpoints_;
    std::map<net::PeerId, Uplink> uplinks_;
    Observer observer_;
    bool has_bad_weather_ = false;
};

}  // namespace walrus::broker_sim
