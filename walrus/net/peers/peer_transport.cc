#include "walrus/net/peers/peer_transport.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/base/log.h"
#include "walrus/net/listener.h"
#include "walrus/net/peers/loop_peers.h"
#include "walrus/net/peers/peer_context.h"
#include "walrus/net/peers/peer_link.h"
#include "walrus/net/peers/peer_question.h"
#include "walrus/net/peers/peer_visitor.h"

namespace walrus::net {
namespace {

class Transporter final : public PeerTransport, private PeerVisitorHost {
public:
    Transporter(AsioLoop& loop, Random& random, PeerTransportOptions options)
        : context_(std::make_shared<PeerContext>(
              PeerContext{.loop = loop, .random = random, .options = std::move(options)})) {
        context_->incarnation = random.next();
        context_->resolver = std::make_unique<Resolver>(loop, context_->options.dns);
        for (std::size_t index = 0; index < context_->options.loops.size(); ++index)
            loop_peers_.push_back(std::make_shared<LoopPeers>(*context_, index));
        context_->on_link = [this](PeerId peer, const std::string& address) {
            for (const auto& each : loop_peers_) each->post_address(*context_, peer, address);
        };
    }
    ~Transporter() override;

    Status open();

    std::uint16_t port() const override { return listener_->port(); }
    const std::string& address() const override { return context_->address; }
    void set_identity(std::uint64_t cluster, PeerId self) override;
    void set_former_clusters(std::vector<std::uint64_t> clusters) override {
        former_clusters_ = std::move(clusters);
    }
    Status renew_tls() override;
    void set_secret_policy(SecretPolicy policy) override;
    std::int64_t tls_expires_s() const override {
        return context_->tls == nullptr
                   ? 0
                   : std::min(context_->tls->expires_s(), context_->dial_tls->expires_s());
    }
    std::vector<LoopPeers*> loop_peers() const override;
    PeerStats stats() const override;
    std::vector<PeerStatus> peers() const override;

    void set_handlers(TransportHandlers handlers) override;
    void set_peer(PeerId peer, const std::string& address) override;
    void remove_peer(PeerId peer) override;
    void send(PeerId to, std::uint8_t channel, std::string frame) override {
        send_shared(to, channel, {}, std::move(frame));
    }
    void send_shared(PeerId to, std::uint8_t channel, std::span<const Payload> front,
                     std::string rest) override;
    void send_control(PeerId to, std::uint8_t channel, std::string frame) override;
    void ask(const std::string& address, std::string question, std::uint64_t timeout_ms,
             std::function<void(Result<std::string>)> done) override;

private:
    struct Peer {
        std::string given_address = {};  // By set_peer(); "": it told its own.
        std::shared_ptr<PeerLink> link = {};
        std::shared_ptr<PeerVisitor> visitor = {};  // Its messages come here.
        std::shared_ptr<PeerVisitor> held = {};     // Waits until `visitor` is known to be dead.
        // The further connections of the same process on this loop, by their slots.  They can
        // outlive `visitor`, so that the last frames of a process that exits are still read.
        std::map<std::uint8_t, std::shared_ptr<PeerVisitor>> further = {};
    };

    void on_hello(PeerVisitor& visitor) override;
    void on_alive(PeerVisitor& visitor) override;
    void on_gone(PeerVisitor& visitor) override;

    void admit(asio::ip::tcp::socket socket, std::string from);
    std::optional<PeerRefusalReason> objection(const PeerHello& hello) const;
    void let_in(const std::shared_ptr<PeerVisitor>& visitor);
    void on_further_hello(PeerVisitor& visitor, std::uint8_t slot);
    // Closes the further connections that `peer` has opened, on all loops.
    void close_further(PeerId id, Peer& peer);
    void refuse(PeerVisitor& visitor, PeerRefusalReason reason);
    PeerLink& link_of(PeerId peer);
    void tell(PeerEvent::Kind kind, PeerId peer);
    void tell_claim(const PeerHello& hello);
    void warn_of_loopback(const PeerVisitor& visitor);
    void sweep_later();
    void sweep();

    const PeerContextPtr context_;
    std::shared_ptr<Listener> listener_;
    std::map<PeerId, Peer> peers_;
    std::vector<std::shared_ptr<LoopPeers>> loop_peers_;
    std::set<PeerId> removed_;
    std::vector<std::uint64_t> former_clusters_;
    std::set<std::shared_ptr<PeerVisitor>> visitors_;
    std::vector<std::weak_ptr<PeerQuestion>> questions_;
    std::set<std::pair<PeerId, PeerRefusalReason>> told_;  // What was refused and logged.
    std::set<PeerId> told_loopback_;
    TimerId sweep_timer_ = 0;
};

Status Transporter::open() {
    PeerTransportOptions& options = context_->options;
    WALRUS_RETURN_IF_ERROR(renew_tls());
    auto listener = Listener::open(context_->loop, "peer", options.host, options.port,
                                   [this](asio::ip::tcp::socket socket, std::string from) {
                                       admit(std::move(socket), std::move(from));
                                   });
    if (!listener) return listener.error();
    listener_ = *std::move(listener);
    const std::string& host =
        options.advertise_host.empty() ? options.host : options.advertise_host;
    const std::uint16_t port =
        options.advertise_port == 0 ? listener_->port() : options.advertise_port;
    const bool is_v6 = host.find(':') != std::string::npos;
    context_->address = (is_v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
    if (context_->address.size() > kMaxPeerAddressBytes)
        return Error{Errc::kInvalidArgument, "peer: host is too long"};
    sweep_later();
    return {};
}

Status Transporter::renew_tls() {
    const PeerTransportOptions& options = context_->options;
    if (options.tls.empty()) return {};
    const ClientProof proof = options.is_tls_mutual ? ClientProof::kRequired : ClientProof::kNone;
    auto tls = TlsContext::load("peer TLS", TlsRole::kPeer, options.tls, proof);
    if (!tls) return tls.error();
    auto dial_tls =
        TlsContext::load("peer TLS", TlsRole::kPeerDialer,
                         options.client_tls.empty() ? options.tls : options.client_tls, proof);
    if (!dial_tls) return dial_tls.error();
    context_->tls = *std::move(tls);
    context_->dial_tls = *std::move(dial_tls);
    for (const auto& each : loop_peers_) each->post_tls(context_->dial_tls);
    return {};
}

void Transporter::set_secret_policy(SecretPolicy policy) {
    for (const auto& each : loop_peers_) each->post_secret_policy(policy);
    context_->options.secret_policy = std::move(policy);
}

Transporter::~Transporter() {
    context_->options.on_event = nullptr;
    context_->on_link = nullptr;
    for (const auto& each : loop_peers_) each->loop().run_and_wait([&] { each->close(); });
    context_->loop.cancel(sweep_timer_);
    if (listener_ != nullptr) listener_->close();
    const auto peers = std::exchange(peers_, {});
    for (const auto& [id, peer] : peers)
        if (peer.link != nullptr) peer.link->close();
    const auto visitors = std::exchange(visitors_, {});
    for (const auto& visitor : visitors) visitor->close();
    for (const auto& weak : questions_)
        if (const auto question = weak.lock()) question->cancel();
    context_->resolver.reset();
    context_->handlers = {};
}

// --- peers ---

void Transporter::set_identity(std::uint64_t cluster, PeerId self) {
    WALRUS_ASSERT(context_->cluster == 0 && cluster != 0 && self != 0);
    context_->cluster = cluster;
    context_->self = self;
    const auto early = std::exchange(peers_, {});
    for (const auto& [id, peer] : early) set_peer(id, peer.given_address);
}

void Transporter::set_handlers(TransportHandlers handlers) {
    context_->handlers = std::move(handlers);
}

// An address that is given again does not take back a newer one that the peer told.
void Transporter::set_peer(PeerId peer, const std::string& address) {
    if (peer == 0 || peer == context_->self) return;
    removed_.erase(peer);
    Peer& entry = peers_[peer];
    if (entry.given_address == address) return;
    entry.given_address = address;
    if (context_->cluster != 0) link_of(peer).set_address(address);
}

PeerLink& Transporter::link_of(PeerId peer) {
    auto& link = peers_[peer].link;
    if (link == nullptr) link = std::make_shared<PeerLink>(context_, peer);
    return *link;
}

void Transporter::remove_peer(PeerId peer) {
    removed_.insert(peer);
    const auto found = peers_.find(peer);
    if (found == peers_.end()) return;
    Peer entry = std::move(found->second);
    peers_.erase(found);
    if (entry.link != nullptr) entry.link->close();
    if (entry.visitor != nullptr) entry.visitor->close();
    if (entry.held != nullptr) entry.held->close();
    close_further(peer, entry);
}

void Transporter::close_further(PeerId id, Peer& peer) {
    for (const auto& [slot, visitor] : std::exchange(peer.further, {})) visitor->close();
    for (const auto& each : loop_peers_) each->post_close_accepted(id);
}

void Transporter::send_shared(PeerId to, std::uint8_t channel, std::span<const Payload> front,
                              std::string rest) {
    const auto found = peers_.find(to);
    if (found == peers_.end() || found->second.link == nullptr) {
        ++context_->stats.dropped_unconnected;
        return;
    }
    found->second.link->send(channel, front, std::move(rest));
}

void Transporter::send_control(PeerId to, std::uint8_t channel, std::string frame) {
    const auto found = peers_.find(to);
    if (found == peers_.end() || found->second.link == nullptr) {
        ++context_->stats.dropped_unconnected;
        return;
    }
    found->second.link->send_control(channel, std::move(frame));
}

void Transporter::ask(const std::string& address, std::string question, std::uint64_t timeout_ms,
                      std::function<void(Result<std::string>)> done) {
    std::erase_if(questions_, [](const auto& weak) { return weak.expired(); });
    const auto asked =
        std::make_shared<PeerQuestion>(context_, address, std::move(question), std::move(done));
    questions_.push_back(asked);
    asked->start(timeout_ms);
}

std::vector<LoopPeers*> Transporter::loop_peers() const {
    std::vector<LoopPeers*> all;
    all.reserve(loop_peers_.size());
    for (const auto& each : loop_peers_) all.push_back(each.get());
    return all;
}

PeerStats Transporter::stats() const {
    PeerStats sum = context_->stats;
    for (const auto& each : loop_peers_) sum.add(each->stats());
    return sum;
}

std::vector<PeerStatus> Transporter::peers() const {
    std::vector<PeerStatus> all;
    for (const auto& [id, peer] : peers_) {
        PeerStatus status = peer.link == nullptr ? PeerStatus{.peer = id} : peer.link->status();
        status.is_accepted = peer.visitor != nullptr;
        all.push_back(std::move(status));
    }
    return all;
}

// --- visitors ---

void Transporter::admit(asio::ip::tcp::socket socket, std::string from) {
    const auto strangers = static_cast<std::size_t>(std::ranges::count_if(
        visitors_, [](const auto& visitor) { return visitor->is_stranger(); }));
    if (strangers >= context_->options.max_strangers) {
        // The oldest makes room: who floods the door cannot keep a peer out for long.
        const auto oldest = std::ranges::min_element(visitors_, {}, [](const auto& visitor) {
            return std::pair(!visitor->is_stranger(), visitor->since_ms());
        });
        const auto victim = *oldest;
        victim->close();
    }
    const auto visitor = std::make_shared<PeerVisitor>(
        context_, static_cast<PeerVisitorHost&>(*this), std::move(socket), std::move(from));
    visitors_.insert(visitor);
    visitor->start();
}

std::optional<PeerRefusalReason> Transporter::objection(const PeerHello& hello) const {
    if (context_->cluster == 0 || !context_->handlers.receive) return PeerRefusalReason::kNotReady;
    if (hello.cluster != context_->cluster) return PeerRefusalReason::kOtherCluster;
    if (hello.from == context_->self && hello.incarnation != context_->incarnation)
        return PeerRefusalReason::kDuplicateNode;
    if (hello.from == context_->self || hello.to != context_->self)
        return PeerRefusalReason::kOtherNode;
    if (removed_.contains(hello.from)) return PeerRefusalReason::kRemoved;
    if (!peers_.contains(hello.from) && peers_.size() >= context_->options.max_peers)
        return PeerRefusalReason::kTooManyPeers;
    return std::nullopt;
}

// Accepts a further connection only from the process whose first connection was accepted, so that
// a second process with the same node id cannot bypass the probe.
void Transporter::on_further_hello(PeerVisitor& visitor, std::uint8_t slot) {
    const auto found = peers_.find(visitor.hello().from);
    const bool is_accepted = found != peers_.end() && found->second.visitor != nullptr &&
                             found->second.visitor->hello() == visitor.hello();
    if (!is_accepted) return visitor.refuse(PeerRefusalReason::kNotReady);
    if (slot > 0 && !loop_peers_.empty())
        return loop_peers_[(found->first + slot / 2U) % loop_peers_.size()]->post_accepted(visitor,
                                                                                           slot);
    if (const auto former = std::exchange(found->second.further[slot], visitor.shared_from_this()))
        former->close();
    visitor.welcome();
}

void Transporter::on_hello(PeerVisitor& visitor) {
    if (const auto slot = visitor.slot()) return on_further_hello(visitor, *slot);
    if (visitor.hello().to == context_->self &&
        std::ranges::count(former_clusters_, visitor.hello().cluster) > 0)
        return refuse(visitor, PeerRefusalReason::kRemoved);
    tell_claim(visitor.hello());
    if (const auto reason = objection(visitor.hello())) return refuse(visitor, *reason);
    if (const auto& accepts = context_->handlers.accepts;
        accepts && !accepts(visitor.hello().from, visitor.max_cluster_version()))
        return refuse(visitor, PeerRefusalReason::kOtherVersion);
    const auto self = visitor.shared_from_this();
    Peer& peer = peers_[visitor.hello().from];
    if (peer.held != nullptr) std::exchange(peer.held, nullptr)->close();
    const bool is_other_process =
        peer.visitor != nullptr && peer.visitor->hello().incarnation != visitor.hello().incarnation;
    if (!is_other_process) return let_in(self);
    // It was started again, or there are two of it: the former one is asked whether it lives.
    visitor.hold();
    peer.held = self;
    peer.visitor->probe();
}

// Later, since whoever hears of it may end this transport.
void Transporter::tell_claim(const PeerHello& hello) {
    if (hello.cluster == 0 || hello.cluster == context_->cluster) return;
    const PeerClaim claim{
        .cluster = hello.cluster, .from = hello.from, .address = hello.address, .node = hello.to};
    context_->loop.post([context = context_, claim] {
        // It may take the handlers away.
        if (const auto claimed = context->handlers.claimed) claimed(claim);
    });
}

void Transporter::on_alive(PeerVisitor& visitor) {
    const auto found = peers_.find(visitor.hello().from);
    if (found == peers_.end() || found->second.held == nullptr) return;
    const auto held = std::exchange(found->second.held, nullptr);
    refuse(*held, PeerRefusalReason::kDuplicateNode);
}

void Transporter::let_in(const std::shared_ptr<PeerVisitor>& visitor) {
    const PeerHello& hello = visitor->hello();
    Peer& peer = peers_[hello.from];
    peer.held = nullptr;
    if (peer.visitor != nullptr) std::exchange(peer.visitor, nullptr)->close();
    close_further(hello.from, peer);
    peer.visitor = visitor;
    visitor->welcome();
    std::erase_if(told_, [&](const auto& told) { return told.first == hello.from; });
    warn_of_loopback(*visitor);
    if (!hello.address.empty()) {
        PeerLink& link = link_of(hello.from);
        link.set_address(hello.address);
        link.hurry();
    }
    tell(PeerEvent::Kind::kAccepted, hello.from);
}

// It can send to us, but nobody on another machine to it.
void Transporter::warn_of_loopback(const PeerVisitor& visitor) {
    const auto is_loopback = [](const std::string& address) {
        return address.starts_with("127.") || address.starts_with("localhost:") ||
               address.starts_with("[::1]:");
    };
    const PeerHello& hello = visitor.hello();
    if (!is_loopback(hello.address) || is_loopback(visitor.from_address())) return;
    if (told_loopback_.insert(hello.from).second)
        log(LogLevel::kWarn, "peer: broker " + std::to_string(hello.from) + " connects from " +
                                 visitor.from_address() + " but advertises " + hello.address +
                                 ", which other brokers cannot reach; start it with --raft-host");
}

void Transporter::refuse(PeerVisitor& visitor, PeerRefusalReason reason) {
    constexpr std::size_t kMaxTold = 1000;
    const PeerHello& hello = visitor.hello();
    if (told_.size() < kMaxTold && told_.insert({hello.from, reason}).second &&
        reason != PeerRefusalReason::kNotReady)
        log(LogLevel::kWarn, "peer: rejected broker " + std::to_string(hello.from) + " from " +
                                 visitor.from_address() + ", which listens at " + hello.address +
                                 ": " + std::string(refusal_name(reason)));
    visitor.refuse(reason);
}

void Transporter::on_gone(PeerVisitor& visitor) {
    const auto self = visitor.shared_from_this();
    visitors_.erase(self);
    const auto found = peers_.find(visitor.hello().from);
    if (found == peers_.end()) return;
    Peer& peer = found->second;
    if (peer.held == self) peer.held = nullptr;
    std::erase_if(peer.further, [&](const auto& entry) { return entry.second == self; });
    if (peer.visitor != self) return;
    peer.visitor = nullptr;
    tell(PeerEvent::Kind::kGone, found->first);
    if (const auto held = std::exchange(peer.held, nullptr)) let_in(held);
}

// --- both ---

void Transporter::tell(PeerEvent::Kind kind, PeerId peer) {
    if (!context_->options.on_event) return;
    context_->loop.post([context = context_, kind, peer] {
        if (context->options.on_event) context->options.on_event({.kind = kind, .peer = peer});
    });
}

void Transporter::sweep_later() {
    sweep_timer_ = context_->loop.after_ms(context_->options.ping_ms, [this] { sweep(); });
}

void Transporter::sweep() {
    sweep_later();
    const std::uint64_t now_ms = context_->loop.now_ms();
    for (auto& [id, peer] : peers_)
        if (peer.link != nullptr) peer.link->sweep(now_ms);
    std::vector<std::shared_ptr<PeerVisitor>> late;
    for (const auto& [id, peer] : peers_)
        if (peer.held != nullptr && now_ms - peer.held->since_ms() >= context_->options.probe_ms)
            late.push_back(peer.held);
    for (const auto& held : late) let_in(held);  // The former one gave no sign of life.
    const std::vector<std::shared_ptr<PeerVisitor>> all(visitors_.begin(), visitors_.end());
    for (const auto& visitor : all) visitor->sweep(now_ms);
}

}  // namespace

void PeerStats::add(const PeerStats& other) {
    using S = PeerStats;
    for (const auto field : {&S::sent_frames, &S::sent_bytes, &S::received_frames,
                             &S::received_bytes, &S::dropped_unconnected, &S::dropped_full,
                             &S::connects, &S::disconnects, &S::refusals, &S::bad_input})
        this->*field += other.*field;
}

Result<std::unique_ptr<PeerTransport>> PeerTransport::listen(AsioLoop& loop, Random& random,
                                                             PeerTransportOptions options) {
    auto transport = std::make_unique<Transporter>(loop, random, std::move(options));
    WALRUS_RETURN_IF_ERROR(transport->open());
    return std::unique_ptr<PeerTransport>(std::move(transport));
}

}  // namespace walrus::net
