#include "walrus/simulator/broker/peer_network.h"

#include <utility>

namespace walrus::broker_sim {

// The channel travels as the last byte of a frame.  The loop is cleared whenever an endpoint is
// destroyed, so posted work never outlives its endpoint.
class PeerNetwork::Endpoint final : public net::Transport {
public:
    Endpoint(PeerNetwork& network, net::PeerId self, net::Loop& loop)
        : network_(network), self_(self), loop_(loop) {
        network_.endpoints_[self_] = this;
        network_.links_.attach(self_, [this](net::PeerId from, const std::string& frame) {
            Payload payload(frame.substr(0, frame.size() - 1));
            const auto channel = static_cast<std::uint8_t>(frame.back());
            loop_.post([this, from, channel, payload = std::move(payload)] {
                if (handlers_.receive) handlers_.receive(from, channel, payload);
            });
        });
    }
    ~Endpoint() override {
        network_.links_.detach(self_);
        network_.endpoints_.erase(self_);
    }

    void set_handlers(net::TransportHandlers handlers) override { handlers_ = std::move(handlers); }
    // Addresses follow from broker ids, and no simulated broker is ever removed.
    void set_peer(net::PeerId, const std::string&) override {}
    void remove_peer(net::PeerId) override {}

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

    // Brokers join before the first fault, so a question is never lost.
    void ask(const std::string& address, std::string question, std::uint64_t,
             std::function<void(Result<std::string>)> done) override {
        for (const auto& [id, peer] : network_.endpoints_) {
            if (address_of(id) != address || !peer->handlers_.asked) continue;
            return peer->handlers_.asked(
                std::move(question), [&loop = loop_, done](std::string response) {
                    loop.post([done, response = std::move(response)] { done(response); });
                });
        }
        loop_.post([done] { done(Error{Errc::kIo, "no broker listens at this address"}); });
    }

    void silence() { is_silenced_ = true; }

    void report_exit(net::PeerId peer) {
        loop_.post([this, peer] {
            if (handlers_.lost) handlers_.lost(peer);
        });
    }

private:
    PeerNetwork& network_;
    const net::PeerId self_;
    net::Loop& loop_;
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
    return fmt::format("broker{}", broker);
}

std::unique_ptr<net::Transport> PeerNetwork::attach(net::PeerId self, net::Loop& loop) {
    return std::make_unique<Endpoint>(*this, self, loop);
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
