#include "walrus/simulator/broker/platform/sim_connection.h"

#include <array>
#include <utility>

#include "walrus/base/big_endian.h"

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kClientLatencyMs = 1;
constexpr std::size_t kFrameLengthBytes = 4;

}  // namespace

SimConnection::SimConnection(SimContext& context, const PeerNetwork& network,
                             net::LengthOrder order, std::string certified_name)
    : context_(context),
      network_(network),
      order_(order),
      certified_name_(std::move(certified_name)) {}

void SimConnection::transmit(std::function<void()> arrive) {
    loses_frames_ = loses_frames_ || (network_.has_bad_weather() && context_.one_in(20));
    if (!loses_frames_) context_.after_ms(kClientLatencyMs, std::move(arrive));
}

// --- the client's end ---

void SimConnection::request(const std::string& frame, std::uint64_t timeout_ms, OnResponse done) {
    pending_.push_back(std::move(done));
    context_.after_ms(timeout_ms,
                      [self = shared_from_this(), count = responses_ + pending_.size()] {
                          if (self->responses_ < count) self->close();
                      });
    transmit([self = shared_from_this(), body = frame.substr(kFrameLengthBytes)]() mutable {
        if (!self->has_input_ended_) self->in_.push_back(std::move(body));
        self->ask_again();
    });
}

void SimConnection::close() {
    for (OnResponse& done : std::exchange(pending_, {}))
        context_.after_ms(0, [done = std::move(done)] { done(std::nullopt); });
    if (!std::exchange(is_open_, false)) return;
    context_.after_ms(kClientLatencyMs, [self = shared_from_this()] { self->end_input(); });
}

void SimConnection::receive(std::string_view bytes) {
    for (Bytes rest = as_bytes(bytes); !rest.empty() && is_open_;) {
        const std::size_t size = order_ == net::LengthOrder::kBigEndian
                                     ? load_be<std::uint32_t>(rest.data())
                                     : load_le<std::uint32_t>(rest.data());
        if (pending_.empty() || kFrameLengthBytes + size > rest.size())
            return context_.fail("malformed-response", "a response is cut short or has no request");
        const OnResponse done = std::move(pending_.front());
        pending_.pop_front();
        ++responses_;
        done(rest.subspan(kFrameLengthBytes, size));
        rest = rest.subspan(kFrameLengthBytes + size);
    }
}

// --- the broker's end ---

void SimConnection::accept(const net::ServerLoop& where) {
    loop_ = where.loop;
    loop_->post([this, self = shared_from_this(), where] {
        if (has_ended_) return;
        claim_.emplace(where.memory, [this] { ask_again(); });
        handler_ = where.make_handler("192.0.2.1:40000");
        handler_->attach(*this);
        pump();
    });
}

void SimConnection::end_input() {
    has_input_ended_ = true;
    ask_again();
}

void SimConnection::sever(bool resets) {
    if (resets) transmit([self = shared_from_this()] { self->close(); });
    loses_frames_ = true;
    in_.clear();
    end_input();
}

void SimConnection::destroy_handler() {
    has_ended_ = true;
    sever(true);
    claim_.reset();
    out_ = {};
    handler_.reset();
}

void SimConnection::complete(std::uint64_t request, net::Reply reply, net::AfterReply after) {
    if (has_ended_) return;
    WALRUS_ASSERT(!loop_->is_foreign());
    if (after == net::AfterReply::kClose) {
        out_.cut_after(request);
        in_.clear();
        has_input_ended_ = true;
    }
    handler_->on_reply(reply.size_bytes());
    out_.complete(request, std::move(reply));
    ask_again();
}

void SimConnection::ask_again() {
    if (has_ended_ || handler_ == nullptr || std::exchange(is_pump_posted_, true)) return;
    loop_->post([self = shared_from_this()] {
        self->is_pump_posted_ = false;
        if (!self->has_ended_) self->pump();
    });
}

bool SimConnection::take_frame() {
    const net::MemoryNeed need = handler_->memory_for(as_bytes(in_.front()));
    if (need.bytes > 0 && !claim_->acquire(need.kind, need.bytes)) return false;
    if (!handler_->may_take(as_bytes(in_.front()), out_.unanswered())) {
        claim_->cancel();
        return false;
    }
    const std::string frame = std::move(in_.front());
    in_.pop_front();
    handler_->on_frame(as_bytes(frame), {shared_from_this(), out_.add(), claim_->take()});
    return true;
}

void SimConnection::pump() {
    while (!in_.empty() && take_frame()) continue;
    if (has_input_ended_ && !std::exchange(knows_input_end_, true)) {
        handler_->on_input_end();
        ask_again();
    }
    std::string bytes;
    std::array<Bytes, 16> pieces;
    while (const std::size_t count = out_.gather(pieces)) {
        const std::size_t before = bytes.size();
        for (const Bytes piece : std::span(pieces).first(count)) bytes += as_text(piece);
        out_.consume(bytes.size() - before);
    }
    if (!bytes.empty())
        transmit([self = shared_from_this(), bytes = std::move(bytes)] { self->receive(bytes); });
    if (has_input_ended_ && in_.empty() && out_.empty()) destroy_handler();
}

}  // namespace walrus::broker_sim
