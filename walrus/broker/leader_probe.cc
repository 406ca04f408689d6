#include "walrus/broker/leader_probe.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/call_codec.h"

namespace walrus::broker {

void LeaderProbe::confirm(std::set<BrokerId> leaders, std::function<void(bool)> done) {
    if (core_.is_closed) return done(false);
    leaders.insert(static_cast<BrokerId>(core_.self()));
    queued_.push_back({std::move(leaders), std::move(done)});
    begin_round();
}

void LeaderProbe::begin_round() {
    constexpr std::uint64_t kProbeTimeoutMs = 25;
    if (!running_.empty() || queued_.empty()) return;
    running_ = std::exchange(queued_, {});
    if (core_.is_closed) return end_round();
    std::set<BrokerId> asked;
    for (const Request& request : running_)
        asked.insert(request.leaders.begin(), request.leaders.end());
    pending_ = asked.size();
    timer_ = core_.loop.after_ms(kProbeTimeoutMs, scope_.guard([this] {
        timer_ = 0;
        end_round();
    }));
    for (const BrokerId broker : asked) {
        const auto id = static_cast<cluster::NodeId>(broker);
        const auto on_result = scope_.guard(
            [this, broker](const auto& result) { on_response(broker, result.has_value()); });
        if (id == core_.self())
            core_.member->read_barrier(on_result);
        else if (core_.state().node(id) == nullptr || core_.member->is_unreachable(id))
            on_response(broker, false);
        else
            core_.member->call(id, encode_call(HighWatermarksCall()), core_.options.call_timeout_ms,
                               on_result);
    }
}

void LeaderProbe::on_response(BrokerId broker, bool is_confirmed) {
    if (is_confirmed) confirmed_.insert(broker);
    if (--pending_ == 0) end_round();
}

void LeaderProbe::end_round() {
    scope_.restart();
    core_.loop.cancel(std::exchange(timer_, 0));
    const std::set<BrokerId> confirmed = std::exchange(confirmed_, {});
    for (const Request& request : std::exchange(running_, {}))
        request.done(std::ranges::includes(confirmed, request.leaders));
    begin_round();
}

}  // namespace walrus::broker
