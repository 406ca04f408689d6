#include "walrus/simulator/broker/platform/peer_network.h"

#include <set>
#include <utility>

namespace walrus::broker_sim {

constexpr std::uint16_t kPeerPort = 6000;

// The channel travels as the last byte of a frame.  The loop is cleared whenever an endpoint is
// destroyed, so posted work never outlives its endpoint.
class PeerNetwork::Endpoint final : public net::PeerTransport {
public:
    Endpoint(PeerNetwork& network, net::PeerId self, ProcessLoop& loop,
             std::function<void(const net::PeerEvent&)> on_event)
        : network_(network), self_(self), loop_(loop), on_event_(std::move(on_event)) {}
    ~Endpoint() override {
        if (!has_identity_) return;
        network_.links_.detach(self_);
        network_.endpoints_.erase(self_);
    }

    void set_identity(std::uint64_t /*cluster*/, net::PeerId /*self*/) override {
        has_identity_ = true;
        network_.endpoints_[self_] = this;
        network_.links_.attach(self_, [this](net::PeerId from, const std::string& frame) {
            Payload payload(frame.substr(0, frame.size() - 1));
            const auto channel = static_cast<std::uint8_t>(frame.back());
            loop_.post([this, from, channel, payload = std::move(payload)] {
                if (removed_.contains(from)) return report_removal(from);
                if (handlers_.receive) handlers_.receive(from, channel, payload);
            });
        });
    }
    void set_handlers(net::TransportHandlers handlers) override { handlers_ = std::move(handlers); }
    // Addresses follow from broker ids.
    void set_peer(net::PeerId peer, const std::string& /*address*/) override {
        removed_.erase(peer);
    }
    void remove_peer(net::PeerId peer) override { removed_.insert(peer); }
    // Pings use the connection that this broker dials, so only that direction matters.
    std::vector<net::PeerStatus> peers() const override {
        std::vector<net::PeerStatus> all;
        for (const auto& [id, peer] : network_.endpoints_)
            if (id != self_ && network_.reachable(self_, id) != nullptr && !peer->loop_.is_paused())
                all.push_back({.peer = id, .is_connected = true, .since_pong_ms = 0});
        return all;
    }

    std::uint16_t port() const override { return kPeerPort; }
    const std::string& address() const override { return address_; }
    void set_former_clusters(std::vector<std::uint64_t> /*clusters*/) override {}
    Status renew_tls() override { return {}; }
    void set_secret_policy(net::SecretPolicy /*policy*/) override {}
    std::int64_t tls_expires_s() const override { return 0; }
    std::vector<net::LoopPeers*> loop_peers() const override { return {}; }
    net::PeerStats stats() const override { return {}; }

    void send(net::PeerId to, std::uint8_t channel, std::string frame) override {
        enqueue(to, channel, std::move(frame), false);
    }
    void send_control(net::PeerId to, std::uint8_t channel, std::string frame) override {
        enqueue(to, channel, std::move(frame), true);
    }
    void enqueue(net::PeerId to, std::uint8_t channel, std::string frame, bool is_control) {
        if (is_silenced_) {
            network_.context_.count("frames of crashed brokers dropped");
            return network_.context_.trace("dropped a frame from crashed broker {} to {}", self_,
                                           to);
        }
        if (network_.observer_) network_.observer_(self_, channel, frame);
        frame.push_back(static_cast<char>(channel));
        network_.uplink(self_).send(to, is_control, std::move(frame));
    }

    void ask(const std::string& address, std::string question, std::uint64_t timeout_ms,
             std::function<void(Result<std::string>)> done) override {
        // Only the timer owns the callback, so no response reaches a process that has ended.
        const auto pending = std::make_shared<decltype(done)>(std::move(done));
        const auto respond = [&loop = loop_,
                              weak = std::weak_ptr(pending)](const Result<std::string>& response) {
            loop.post([weak, response] {
                if (const auto callback = weak.lock(); callback != nullptr && *callback)
                    std::exchange(*callback, nullptr)(response);
            });
        };
        loop_.after_ms(timeout_ms, [pending] {
            if (*pending) std::exchange(*pending, nullptr)(Error{Errc::kTimeout, "no response"});
        });
        for (const auto& entry : network_.endpoints_) {
            if (entry.second->address_ != address) continue;
            if (Endpoint* const peer = network_.reachable(self_, entry.first))
                peer->loop_.post([peer, question, respond] {
                    if (peer->handlers_.asked) peer->handlers_.asked(question, respond);
                });
            return;
        }
        respond(Error{Errc::kIo, "no broker listens at this address"});
    }

    void silence() { is_silenced_ = true; }

    void report_exit(net::PeerId peer) {
        loop_.post([this, peer] {
            if (handlers_.lost) handlers_.lost(peer);
        });
    }

private:
    void report_removal(net::PeerId id) {
        Endpoint* const peer = network_.reachable(self_, id);
        if (peer == nullptr) return;
        peer->loop_.post([peer, by = self_] {
            peer->on_event_({net::PeerEvent::Kind::kRefused,
                             by,
                             {.reason = net::PeerRefusalReason::kRemoved},
                             "this broker was removed"});
        });
    }

    PeerNetwork& network_;
    const net::PeerId self_;
    const std::string address_ = address_of(self_);
    ProcessLoop& loop_;
    const std::function<void(const net::PeerEvent&)> on_event_;
    std::set<net::PeerId> removed_;
    bool has_identity_ = false;
    net::TransportHandlers handlers_;
    bool is_silenced_ = false;
};

PeerNetwork::PeerNetwork(SimContext& context)
    : context_(context),
      links_(context.schedule(), context.random()),
      latency_ns_(context.between(200'000, 4'000'000)) {
    set_bad_weather(false);
}

std::string PeerNetwork::address_of(net::PeerId broker) {
    return fmt::format("broker{}:{}", broker, kPeerPort);
}

std::unique_ptr<net::PeerTransport> PeerNetwork::listen(
    net::PeerId self, ProcessLoop& loop, std::function<void(const net::PeerEvent&)> on_event) {
    return std::make_unique<Endpoint>(*this, self, loop, std::move(on_event));
}

PeerNetwork::Endpoint* PeerNetwork::reachable(net::PeerId from, net::PeerId to) {
    const auto found = endpoints_.find(to);
    return found == endpoints_.end() || links_.is_cut(from, to) ? nullptr : found->second;
}

void PeerNetwork::silence(net::PeerId broker) {
    endpoints_.at(broker)->silence();
    uplink(broker).clear();
}

Uplink& PeerNetwork::uplink(net::PeerId broker) {
    return uplinks_.try_emplace(broker, context_, links_, broker).first->second;
}

void PeerNetwork::report_exit(net::PeerId broker) {
    context_.schedule().after(latency_ns_, [this, broker] {
        for (const auto& [id, endpoint] : endpoints_)
            if (id != broker && !links_.is_cut(broker, id)) endpoint->report_exit(broker);
    });
}

void PeerNetwork::set_bad_weather(bool is_bad) {
    has_bad_weather_ = is_bad;
    if (!is_bad) return links_.set_weather({latency_ns_, latency_ns_});
    links_.set_weather({.min_delay_ns = latency_ns_,
                        .max_delay_ns = 4 * latency_ns_,
                        .lost_per_1000 = 80,
                        .doubled_per_1000 = 20,
                        .late_per_1000 = 30});
}

}  // namespace walrus::broker_sim
