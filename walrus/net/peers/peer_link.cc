#include "walrus/net/peers/peer_link.h"

#include <algorithm>
#include <utility>

#include "walrus/base/bytes.h"
#include "walrus/base/log.h"

namespace walrus::net {
namespace {

constexpr std::uint32_t kGreetingFrameBytes = kMaxGreetingBytes + kPeerHeaderBytes;
// Failures in a row that make the longest pause.
constexpr std::uint32_t kUnhurried = 16;
// The longest pause while nobody listens there.  To ask costs next to nothing, and who starts there
// on an empty disk is to hear whom we look for before it has served anybody
// (cluster/member/joining/claims.h).
constexpr std::uint64_t kNobodyThereMs = 100;
// Frames up to this size, such as probes and read requests, may use the queue's reserve.
constexpr std::size_t kSmallFrameBytes = 512;

std::string ping_at(std::uint64_t now_ms) {
    std::string payload(sizeof now_ms, '\0');
    store_le(reinterpret_cast<std::byte*>(payload.data()), now_ms);
    return payload;
}

}  // namespace

// --- connecting ---

void PeerLink::set_address(const std::string& address) {
    if (state_ == State::kClosed || address == address_) return;
    address_ = address;
    failures_ = 0;
    told_refusal_.reset();
    told_insecure_.clear();
    told_unreachable_ = false;
    disconnect();
    dial();
}

void PeerLink::hurry() {
    if (state_ != State::kWaiting || address_.empty()) return;
    if (told_refusal_ && told_refusal_ != PeerRefusalReason::kNotReady) return;
    dial();
}

void PeerLink::dial() {
    context_->loop.cancel(std::exchange(retry_timer_, 0));
    state_ = State::kDialing;
    dial_ = PeerDial::start(context_->loop, *context_->resolver, address_,
                            context_->options.connect_timeout_ms,
                            [weak = weak_from_this()](Result<asio::ip::tcp::socket> socket) {
                                if (const auto self = weak.lock())
                                    self->on_dialed(std::move(socket));
                            });
}

void PeerLink::on_dialed(Result<asio::ip::tcp::socket> socket) {
    dial_.reset();
    is_nobody_there_ = !socket && socket.error().code == Errc::kNotFound;
    if (is_nobody_there_) tell_lost();
    if (!socket) return retry(socket.error().message);
    asio::error_code ignored;
    const asio::ip::tcp::endpoint remote = socket->remote_endpoint(ignored);
    numeric_address_ = "[" + remote.address().to_string() + "]:" + std::to_string(remote.port());
    state_ = State::kGreeting;
    greeted_ms_ = context_->loop.now_ms();
    wire_ = std::make_shared<PeerWire>(context_, *std::move(socket), TlsSide::kDialer,
                                       kGreetingFrameBytes);
    wire_->start(*this);
    const SecretPolicy& policy = context_->options.secret_policy;
    wire_->greet(slot_ ? PeerFrameKind::kControlHello : PeerFrameKind::kHello,
                 slot_.value_or(context_->handlers.max_cluster_version),
                 encode_hello({.cluster = context_->cluster,
                               .from = context_->self,
                               .incarnation = context_->incarnation,
                               .to = peer_,
                               .address = context_->address}),
                 policy.dialed_without.contains(peer_) ? nullptr : policy.secret);
}

void PeerLink::on_frame(const PeerFrame& frame) {
    const auto self = shared_from_this();
    switch (frame.kind) {
        case PeerFrameKind::kWelcome:
            if (!is_open()) return on_welcome(frame.channel);
            break;
        case PeerFrameKind::kRefusal: return on_refusal(frame.payload);
        case PeerFrameKind::kPing:
            if (is_open() && wire_->unsent_bytes() < context_->options.max_unsent_bytes)
                return wire_->send(PeerFrameKind::kPong, 0, std::string(frame.payload));
            return;
        case PeerFrameKind::kPong: return on_pong(frame.payload);
        case PeerFrameKind::kHello:
        case PeerFrameKind::kControlHello:
        case PeerFrameKind::kMessage:
        case PeerFrameKind::kQuestion:
        case PeerFrameKind::kSecret:
        case PeerFrameKind::kAnswer: break;
    }
    ++context_->stats.bad_input;
    retry("it violated the peer protocol");
}

void PeerLink::on_welcome(std::uint8_t max_cluster_version) {
    const auto& accepts = context_->handlers.accepts;
    if (!slot_ && accepts && !accepts(peer_, max_cluster_version)) {
        failures_ = std::max(failures_, kUnhurried);
        return retry("it runs an earlier release");
    }
    state_ = State::kOpen;
    opened_ms_ = context_->loop.now_ms();
    may_be_lost_ = false;
    failures_ = 0;
    told_refusal_.reset();
    told_insecure_.clear();
    told_unreachable_ = false;
    if (slot_ && *slot_ > 0 && *slot_ % 2 == 0) open_control(static_cast<std::uint8_t>(*slot_ + 1));
    if (slot_) return;
    open_control(0);
    if (context_->on_link) context_->on_link(peer_, numeric_address_);
    ++context_->stats.connects;
    log(LogLevel::kInfo, "peer: connected to broker " + std::to_string(peer_) + " at " + address_);
    tell({.kind = PeerEvent::Kind::kConnected, .peer = peer_});
}

void PeerLink::open_control(std::uint8_t slot) {
    control_ = std::make_shared<PeerLink>(context_, peer_, slot);
    control_->set_address(address_);
}

void PeerLink::on_refusal(std::string_view payload) {
    const auto refusal = decode_refusal(payload);
    if (!refusal) return retry(refusal.error().message);
    if (slot_) return retry(refusal_name(refusal->reason));
    ++context_->stats.refusals;
    const std::string message = explain_refusal(*refusal, context_->self, peer_, address_);
    const bool is_harmless = refusal->reason == PeerRefusalReason::kNotReady;
    if (told_refusal_ != refusal->reason)
        log(is_harmless ? LogLevel::kInfo : LogLevel::kError, "peer: " + message);
    told_refusal_ = refusal->reason;
    told_unreachable_ = true;  // What follows from it need not be told.
    tell({.kind = PeerEvent::Kind::kRefused,
          .peer = peer_,
          .refusal = *refusal,
          .message = message});
    if (!is_harmless) failures_ = std::max(failures_, kUnhurried);
    retry(message);
}

void PeerLink::on_insecure(std::string_view why) {
    const auto self = shared_from_this();
    ++context_->stats.refusals;
    if (why != told_insecure_ && !slot_)
        log(LogLevel::kError, "peer: cannot communicate with broker " + std::to_string(peer_) +
                                  " at " + address_ + ": " + std::string(why));
    told_insecure_ = why;
    told_unreachable_ = true;
    failures_ = std::max(failures_, kUnhurried);
    retry(why);
}

void PeerLink::retry(std::string_view why) {
    if (slot_)
        log(LogLevel::kDebug, "peer: no further connection to broker " + std::to_string(peer_) +
                                  ": " + std::string(why) + "; retrying");
    else if (state_ == State::kOpen)
        log(LogLevel::kWarn, "peer: lost the connection to broker " + std::to_string(peer_) +
                                 " at " + address_ + ": " + std::string(why) + "; reconnecting");
    else if (!std::exchange(told_unreachable_, true))
        log(LogLevel::kWarn, "peer: cannot reach broker " + std::to_string(peer_) + ": " +
                                 std::string(why) + "; retrying");
    const PeerTransportOptions& options = context_->options;
    const bool was_open = state_ == State::kOpen;
    const bool was_stable = context_->loop.now_ms() - opened_ms_ >= options.retry_max_ms;
    disconnect();
    may_be_lost_ |= was_open && !slot_;
    // At once, for then the answer tells whether the peer's process is still there.
    if (was_open && was_stable) return dial_after(0);
    const std::uint64_t grown = options.retry_min_ms << std::min<std::uint32_t>(failures_++, 20);
    const std::uint64_t longest =
        is_nobody_there_ ? std::min(kNobodyThereMs, options.retry_max_ms) : options.retry_max_ms;
    const std::uint64_t pause = std::min(grown, longest);
    // Nodes that lost the same peer do not come back all at once.
    dial_after(pause / 2 + context_->random.below(pause / 2 + 1));
}

void PeerLink::dial_after(std::uint64_t delay_ms) {
    retry_timer_ = context_->loop.after_ms(delay_ms, [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (self == nullptr) return;
        self->retry_timer_ = 0;
        self->dial();
    });
}

void PeerLink::disconnect() {
    context_->loop.cancel(std::exchange(retry_timer_, 0));
    if (dial_ != nullptr) std::exchange(dial_, nullptr)->cancel();
    if (wire_ != nullptr) std::exchange(wire_, nullptr)->close();
    if (control_ != nullptr) std::exchange(control_, nullptr)->close();
    if (state_ == State::kOpen && !slot_) {
        ++context_->stats.disconnects;
        if (context_->on_link) context_->on_link(peer_, {});
        tell({.kind = PeerEvent::Kind::kDisconnected, .peer = peer_});
    }
    told_full_ = false;
    state_ = State::kWaiting;
}

void PeerLink::close() {
    disconnect();
    state_ = State::kClosed;
}

void PeerLink::on_broken(std::string_view why) {
    const auto self = shared_from_this();
    // A proxy in front of a dead broker accepts the connection and then closes it.
    if (state_ == State::kGreeting) tell_lost();
    retry(why);
}

void PeerLink::tell_lost() {
    if (!std::exchange(may_be_lost_, false)) return;
    context_->loop.post([context = context_, peer = peer_] {
        if (context->handlers.lost) context->handlers.lost(peer);
    });
}

// Later, since whoever hears of it may close this link.
void PeerLink::tell(PeerEvent event) {
    if (!context_->options.on_event) return;
    context_->loop.post([context = context_, event = std::move(event)] {
        if (context->options.on_event) context->options.on_event(event);
    });
}

// --- sending ---

void PeerLink::send(std::uint8_t channel, std::span<const Payload> front, std::string rest) {
    enqueue(channel, front, std::move(rest), Traffic::kData);
}

void PeerLink::send_control(std::uint8_t channel, std::string frame) {
    PeerLink& link = control_ != nullptr && control_->state_ == State::kOpen ? *control_ : *this;
    link.enqueue(channel, {}, std::move(frame), Traffic::kControl);
}

void PeerLink::enqueue(std::uint8_t channel, std::span<const Payload> front, std::string rest,
                       Traffic traffic) {
    PeerStats& stats = context_->stats;
    if (state_ != State::kOpen) {
        ++stats.dropped_unconnected;
        return;
    }
    std::size_t size = kPeerHeaderBytes + rest.size();
    for (const Payload& piece : front) size += piece.size();
    if (!has_room(size, traffic == Traffic::kControl || size <= kSmallFrameBytes)) {
        ++stats.dropped_full;
        return;
    }
    ++stats.sent_frames;
    wire_->send(PeerFrameKind::kMessage, channel, std::move(rest), front);
}

bool PeerLink::has_room(std::size_t bytes, bool may_use_reserve) {
    const PeerTransportOptions& options = context_->options;
    if (bytes - kPeerLengthBytes > options.max_frame_bytes) {
        log(LogLevel::kError, "peer: a frame of " + std::to_string(bytes) + " bytes to broker " +
                                  std::to_string(peer_) + " is above the limit and is dropped");
        return false;
    }
    const std::uint64_t unsent = wire_->unsent_bytes();
    if (unsent == 0) told_full_ = false;
    if (unsent < options.max_unsent_bytes) {
        reserve_used_bytes_ = 0;
        return true;
    }
    if (may_use_reserve && reserve_used_bytes_ + bytes <= options.reserve_bytes) {
        reserve_used_bytes_ += bytes;
        return true;
    }
    if (!std::exchange(told_full_, true))
        log(LogLevel::kWarn, "peer: broker " + std::to_string(peer_) + " reads too slowly and " +
                                 std::to_string(unsent) + " bytes are queued; dropping frames");
    return false;
}

// --- is it alive? ---

void PeerLink::on_pong(std::string_view payload) {
    if (payload.size() != sizeof round_trip_ms_) return;
    const auto sent_ms = load_le<std::uint64_t>(as_bytes(payload).data());
    const std::uint64_t now_ms = context_->loop.now_ms();
    round_trip_ms_ = now_ms - std::min(now_ms, sent_ms);
    pong_at_ms_ = now_ms;
}

void PeerLink::sweep(std::uint64_t now_ms) {
    const PeerTransportOptions& options = context_->options;
    if (state_ == State::kGreeting && now_ms - greeted_ms_ >= options.greeting_timeout_ms)
        return retry("no response to the handshake");
    if (state_ != State::kOpen) return;
    if (control_ != nullptr) control_->sweep(now_ms);
    wire_->sweep(now_ms);
    if (now_ms - wire_->last_sign_ms() >= options.silence_ms)
        return retry("silent for " + std::to_string(now_ms - wire_->last_sign_ms()) + " ms");
    wire_->send(PeerFrameKind::kPing, 0, ping_at(now_ms));
}

PeerStatus PeerLink::status() const {
    return {.peer = peer_,
            .address = address_,
            .is_connected = state_ == State::kOpen,
            .has_control_connection = control_ != nullptr && control_->state_ == State::kOpen,
            .unsent_bytes = wire_ == nullptr ? 0 : wire_->unsent_bytes(),
            .round_trip_ms = round_trip_ms_,
            .since_pong_ms = pong_at_ms_ ? context_->loop.now_ms() - *pong_at_ms_ : UINT64_MAX};
}

}  // namespace walrus::net
