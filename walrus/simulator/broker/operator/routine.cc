#include "walrus/simulator/broker/operator/routine.h"

#include <utility>

namespace walrus::broker_sim {

Routine::Routine(BrokerCluster& cluster, Plan plan)
    : cluster_(cluster), context_(cluster.context()), plan_(std::move(plan)) {
    advance();
}

void Routine::add(std::string_view problem, std::function<void(const Proceed&)> step) {
    steps_.push_back({problem, std::move(step)});
}

Routine::Next Routine::judge(wire::ApiKey key, ErrorCode error, ErrorCode expected) {
    if (error == expected) return Next::kContinue;
    if (!is_retriable(error) && !is_unknown_topic(error))
        context_.fail("unexpected-error", "{} returned {} instead of {}", wire::api_of(key).name,
                      wire::error_name(error), wire::error_name(expected));
    return Next::kAbandon;
}

void Routine::advance() {
    if (!steps_.empty())
        return steps_.front().run([this](Next next) {
            if (next == Next::kContinue) steps_.pop_front();
            if (next == Next::kAbandon) steps_.clear();
            context_.after_ms(next == Next::kRepeat ? 100 : context_.between(0, 60),
                              [this] { advance(); });
        });
    for (ClientConnection& each : connections_) each.disconnect();
    connections_.clear();
    context_.after_ms(context_.between(1, 2'500), [this] {
        if (is_stopped_) return;
        plan_(*this, ++round_);
        advance();
    });
}

std::string Routine::finish() {
    is_stopped_ = true;
    return steps_.empty() ? "" : std::string(steps_.front().problem);
}

}  // namespace walrus::broker_sim
