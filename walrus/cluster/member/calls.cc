#include "walrus/cluster/member/calls.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "walrus/cluster/member/field_codec.h"

namespace walrus::member {
namespace {

// Kafka clients give up a request after this time by default.
constexpr std::uint64_t kLongestCallMs = 30'000;

enum Kind : std::uint8_t { kQuestion, kAnswer, kNobody };

std::string frame_of(Kind kind, std::uint64_t id, std::string_view bytes) {
    std::string frame;
    frame.reserve(1 + sizeof id + bytes.size());
    put(frame, static_cast<std::uint8_t>(kind));
    put(frame, id);
    frame.append(bytes);
    return frame;
}

}  // namespace

void Calls::call(cluster::NodeId to, std::string request, std::uint64_t deadline_ms,
                 CallCallback done) {
    const std::uint64_t id = next_id_++;
    open_.emplace(id, Open{to, now_ms_, std::move(done)});
    deadlines_.emplace(deadline_ms, id);
    if (to == self_) return handle(self_, id, request);
    transport_.send(to, channel_, frame_of(kQuestion, id, request));
}

Status Calls::receive(net::PeerId from, std::string_view frame) {
    Fields fields(frame);
    const auto kind = fields.take<std::uint8_t>();
    const auto id = fields.take<std::uint64_t>();
    if (!fields.ok() || kind > kNobody)
        return Error{Errc::kCorruption, "malformed peer request frame"};
    if (kind == kQuestion) {
        // A transport may repeat a frame, and a repeated GET would consume another record.
        auto& handled = handled_[from];
        if (std::exchange(handled[id % handled.size()], id) == id) return {};
        handle(from, id, as_text(fields.take_rest()));
    } else if (kind == kAnswer) {
        measure(id, from);
        finish(id, from, std::string(as_text(fields.take_rest())));
    } else {
        finish(id, from,
               Error{Errc::kUnsupported,
                     "broker " + std::to_string(from) + " does not accept peer requests"});
    }
    return {};
}

void Calls::handle(cluster::NodeId from, std::uint64_t id, std::string_view request) {
    // Called at most once with effect, however often the handler calls it.
    auto answer = [self = std::weak_ptr(alive_), from, id,
                   used = std::make_shared<bool>(false)](std::string bytes) {
        const auto calls = self.lock();
        if (!calls || std::exchange(*used, true)) return;
        if (from == (*calls)->self_) return (*calls)->finish(id, from, std::move(bytes));
        (*calls)->transport_.send(from, (*calls)->channel_, frame_of(kAnswer, id, bytes));
    };
    if (handler_) return handler_(from, request, std::move(answer));
    if (from != self_) return transport_.send(from, channel_, frame_of(kNobody, id, {}));
    finish(id, from, Error{Errc::kUnsupported, "this broker does not accept peer requests"});
}

void Calls::finish(std::uint64_t id, cluster::NodeId from, Result<std::string> answer) {
    const auto found = open_.find(id);
    if (found == open_.end() || found->second.to != from) return;
    const CallCallback done = std::move(found->second.done);
    open_.erase(found);
    done(std::move(answer));
}

void Calls::measure(std::uint64_t id, cluster::NodeId from) {
    std::uint64_t sent_ms = 0;
    if (const auto late = timed_out_.extract(id))
        sent_ms = late.mapped();
    else if (slow_peers_.contains(from) && open_.contains(id))
        sent_ms = open_.at(id).sent_ms;
    else
        return;
    const std::uint64_t timeout_ms = std::min(2 * (now_ms_ - sent_ms), kLongestCallMs);
    SlowPeer& slow = slow_peers_[from];
    if (2 * timeout_ms < slow.timeout_ms) return;
    slow = {std::max(slow.timeout_ms, timeout_ms), now_ms_ + timeout_ms};
}

void Calls::tick(std::uint64_t now_ms) {
    now_ms_ = now_ms;
    std::erase_if(slow_peers_, [&](const auto& each) { return each.second.until_ms < now_ms; });
    while (!timed_out_.empty() && now_ms - timed_out_.begin()->second > 2 * kLongestCallMs)
        timed_out_.erase(timed_out_.begin());
    while (!deadlines_.empty() && deadlines_.begin()->first <= now_ms) {
        const std::uint64_t id = deadlines_.begin()->second;
        deadlines_.erase(deadlines_.begin());
        const auto found = open_.find(id);
        if (found == open_.end()) continue;
        const cluster::NodeId to = found->second.to;
        const std::uint64_t sent_ms = found->second.sent_ms;
        const auto slow = slow_peers_.find(to);
        if (slow != slow_peers_.end() && sent_ms + slow->second.timeout_ms > now_ms) {
            deadlines_.emplace(sent_ms + slow->second.timeout_ms, id);
            continue;
        }
        timed_out_.emplace(id, sent_ms);
        finish(id, to,
               Error{Errc::kTimeout, "broker " + std::to_string(to) +
                                         " did not respond in time; the outcome is unknown"});
    }
}

void Calls::give_up(cluster::NodeId to) {
    std::vector<std::uint64_t> asked;
    for (const auto& [id, open] : open_)
        if (open.to == to) asked.push_back(id);
    for (const std::uint64_t id : asked)
        finish(id, to,
               Error{Errc::kTimeout, "broker " + std::to_string(to) +
                                         " is considered dead; the outcome is unknown"});
}

}  // namespace walrus::member
