// One request of Kafka's protocol to the controller, for what librdkafka has no call.
#pragma once

#include "walrus/client/cli/context.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client {

// An error of the response, or of the first of its `results` that has one, is the call's; `what`
// begins its message.
template <class Response, class Request>
Result<Response> ask_cluster(const Context& context, const Request& request,
                             std::string_view what) {
    const auto options = context.kafka_options();
    if (!options) return options.error();
    const auto nodes = KafkaNodes::open(*options);
    if (!nodes) return nodes.error();
    const auto link = (*nodes)->controller();
    if (!link) return link.error();
    Result<Response> answer = (*link)->template ask<Response>(
        request, protocol::kafka::api_of(Request::kKey).max_version);
    if (!answer) return answer;
    const auto status_of = [&](const auto& part) -> Status {
        if (part.error == protocol::kafka::ErrorCode::kNone) return {};
        return kafka_error(part.error, what, part.error_message.value_or(""));
    };
    if constexpr (requires { answer->results; }) {
        for (const auto& result : answer->results) WALRUS_RETURN_IF_ERROR(status_of(result));
    } else {
        WALRUS_RETURN_IF_ERROR(status_of(*answer));
    }
    return answer;
}

}  // namespace walrus::client
