// A node that has just joined or started has not heard of every topic, and must not call one
// unknown: producers give up what they have not sent, and tools end.
#pragma once

#include <cstdint>
#include <functional>
#include <type_traits>
#include <utility>

#include "walrus/node/kafka/requests.h"

namespace walrus::node::kafka {

inline bool is_behind(const Context& context) {
    const broker::Notebook* const notes = context.broker.notebook();
    return notes != nullptr && notes->edition() == 0;
}

inline bool asks_for_all(const protocol::kafka::MetadataRequest& request, const Call& call) {
    return !request.topics || (call.version == 0 && request.topics->empty());
}

// Its answer has no way to say "not yet" that clients would ask again for.  Such a request holds no
// views into its frame.
template <class Request>
bool needs_all_topics(const Request& request, const Call& call) {
    using namespace protocol::kafka;
    if constexpr (std::is_same_v<Request, MetadataRequest>) return asks_for_all(request, call);
    return std::is_same_v<Request, DescribeConfigsRequest> ||
           std::is_same_v<Request, DescribeTopicPartitionsRequest>;
}

// After 2 s all the same: a node without a majority tells what it knows.
inline void when_caught_up(const Context& context, std::function<void()> go_on,
                           std::uint64_t left_ms = 2'000) {
    constexpr std::uint64_t kLookMs = 10;
    if (!is_behind(context) || left_ms < kLookMs) return go_on();
    context.loop.after_ms(kLookMs, [context, go_on = std::move(go_on), left_ms] {
        if (!context.alive.expired()) when_caught_up(context, go_on, left_ms - kLookMs);
    });
}

}  // namespace walrus::node::kafka
