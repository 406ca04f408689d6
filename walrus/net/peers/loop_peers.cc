#include "walrus/net/peers/loop_peers.h"

#include <algorithm>
#include <vector>

#include "walrus/base/assert.h"
#include "walrus/net/peers/peer_link.h"
#include "walrus/net/peers/peer_visitor.h"

namespace walrus::net {
namespace {

// The loops share the memory for unsent frames.  Each keeps enough for a few large ones.
PeerTransportOptions options_of_one_loop(PeerTransportOptions options) {
    constexpr std::uint64_t kEnoughBytes = 8 << 20;
    options.max_unsent_bytes = std::max(options.max_unsent_bytes / options.loops.size(),
                                        std::min(options.max_unsent_bytes, kEnoughBytes));
    options.reserve_bytes /= options.loops.size();
    options.on_event = nullptr;
    return options;
}

void ignore_frame(PeerId /*from*/, std::uint8_t /*channel*/, const Payload& /*frame*/) {}

}  // namespace

// The connections that the main loop has passed on, by peer and slot.
class LoopPeers::Accepted final : public PeerVisitorHost {
public:
    void add(const std::shared_ptr<PeerVisitor>& visitor, PeerId peer, std::uint8_t slot) {
        if (const auto former = std::exchange(visitors_[{peer, slot}], visitor)) former->close();
    }
    // Returns a copy, because closing a visitor removes it.
    std::vector<std::shared_ptr<PeerVisitor>> all() const {
        std::vector<std::shared_ptr<PeerVisitor>> copy;
        copy.reserve(visitors_.size());
        for (const auto& [key, visitor] : visitors_) copy.push_back(visitor);
        return copy;
    }

    void on_hello(PeerVisitor& /*visitor*/) override {}  // The main loop has heard the greeting.
    void on_alive(PeerVisitor& /*visitor*/) override {}  // Only the main loop probes.
    void on_gone(PeerVisitor& visitor) override {
        std::erase_if(visitors_, [&](const auto& entry) { return entry.second.get() == &visitor; });
    }

private:
    std::map<std::pair<PeerId, std::uint8_t>, std::shared_ptr<PeerVisitor>> visitors_;
};

LoopPeers::LoopPeers(const PeerContext& main, std::size_t index)
    : loop_(*main.options.loops[index]),
      data_slot_(static_cast<std::uint8_t>(2 * (index + 1))),
      random_(main.random.next()),
      context_(
          std::make_shared<PeerContext>(PeerContext{.loop = loop_,
                                                    .random = random_,
                                                    .options = options_of_one_loop(main.options),
                                                    .incarnation = main.incarnation})),
      accepted_(std::make_unique<Accepted>()) {
    WALRUS_ASSERT(2 * (index + 1) < UINT8_MAX);
    context_->resolver = std::make_unique<Resolver>(loop_, DnsOptions());
    context_->handlers.receive = ignore_frame;
}

LoopPeers::~LoopPeers() = default;

void LoopPeers::close() {
    is_closed_ = true;
    loop_.cancel(sweep_timer_);
    for (const auto& [peer, link] : std::exchange(links_, {})) link->close();
    for (const auto& visitor : accepted_->all()) visitor->close();
    context_->resolver.reset();
    context_->handlers = {};
}

void LoopPeers::set_receiver(FrameReceiver receiver) {
    context_->handlers.receive = receiver ? std::move(receiver) : ignore_frame;
}

bool LoopPeers::is_connected(PeerId peer) const {
    const auto found = links_.find(peer);
    return found != links_.end() && found->second->is_open();
}

void LoopPeers::send(PeerId to, std::uint8_t channel, std::string frame) {
    send_shared(to, channel, {}, std::move(frame));
}

void LoopPeers::send_shared(PeerId to, std::uint8_t channel, std::span<const Payload> front,
                            std::string rest) {
    if (const auto found = links_.find(to); found != links_.end())
        found->second->send(channel, front, std::move(rest));
}

void LoopPeers::send_control(PeerId to, std::uint8_t channel, std::string frame) {
    if (const auto found = links_.find(to); found != links_.end())
        found->second->send_control(channel, std::move(frame));
}

void LoopPeers::sweep() {
    sweep_timer_ = loop_.after_ms(context_->options.ping_ms, [this] { sweep(); });
    const std::uint64_t now_ms = loop_.now_ms();
    for (const auto& [peer, link] : links_) link->sweep(now_ms);
    for (const auto& visitor : accepted_->all()) visitor->sweep(now_ms);
    const std::scoped_lock lock(mutex_);
    published_stats_ = context_->stats;
}

// --- on the main loop ---

void LoopPeers::post(std::function<void()> work) {
    loop_.post([self = shared_from_this(), work = std::move(work)] {
        if (self->is_closed_) return;
        if (self->sweep_timer_ == 0) self->sweep();
        work();
    });
}

void LoopPeers::post_address(const PeerContext& main, PeerId peer, std::string address) {
    post([this, peer, address = std::move(address), cluster = main.cluster, self = main.self,
          own_address = main.address] {
        if (const auto former = links_.extract(peer)) former.mapped()->close();
        if (address.empty()) return;
        context_->cluster = cluster;
        context_->self = self;
        context_->address = own_address;
        links_[peer] = std::make_shared<PeerLink>(context_, peer, data_slot_);
        links_[peer]->set_address(address);
    });
}

void LoopPeers::post_accepted(PeerVisitor& visitor, std::uint8_t slot) {
    const std::shared_ptr<DetachedWire> wire = visitor.detach();
    if (wire == nullptr) return;
    post([this, wire, slot, hello = visitor.hello(), from = visitor.from_address()] {
        asio::ip::tcp::socket socket(loop_.context());
        asio::error_code error;
        socket.assign(wire->protocol, wire->socket.fd(), error);
        if (error) return;  // The peer connects again.
        wire->socket.release();
        const auto resumed =
            std::make_shared<PeerVisitor>(context_, *accepted_, std::move(socket), from);
        accepted_->add(resumed, hello.from, slot);
        resumed->resume(hello, slot, std::move(wire->tls));
    });
}

void LoopPeers::post_tls(std::shared_ptr<const TlsContext> tls) {
    post([this, tls = std::move(tls)] { context_->dial_tls = tls; });
}

void LoopPeers::post_secret_policy(SecretPolicy policy) {
    post([this, policy = std::move(policy)] { context_->options.secret_policy = policy; });
}

void LoopPeers::post_close_accepted(PeerId peer) {
    post([this, peer] {
        for (const auto& visitor : accepted_->all())
            if (visitor->hello().from == peer) visitor->close();
    });
}

PeerStats LoopPeers::stats() const {
    const std::scoped_lock lock(mutex_);
    return published_stats_;
}

}  // namespace walrus::net
