// What simulated clients need to know about all Kafka messages.
#pragma once

#include <algorithm>
#include <tuple>

#include "walrus/protocol/kafka/frame.h"
#include "walrus/protocol/kafka/messages.h"

namespace walrus::broker_sim {

namespace wire = protocol::kafka;
using wire::ErrorCode;

template <class Request>
using ResponseOf =
    typename std::tuple_element_t<static_cast<std::size_t>(&wire::api_of(Request::kKey) -
                                                           wire::kApis.data()),
                                  wire::Exchanges>::second_type;

// Returns the first error in a response or in one of its parts.
template <class Message>
ErrorCode first_error(const Message& message) {
    ErrorCode error = ErrorCode::kNone;
    [[maybe_unused]] const auto visit = [&error](const auto& parts) {
        for (const auto& part : parts)
            if (error == ErrorCode::kNone) error = first_error(part);
    };
    if constexpr (requires { message.error; }) error = message.error;
    if constexpr (requires { message.topics.begin(); }) visit(message.topics);
    if constexpr (requires { message.partitions.begin(); }) visit(message.partitions);
    if constexpr (requires { message.results; }) visit(message.results);
    if constexpr (requires { message.responses; }) visit(message.responses);
    if constexpr (requires { message.resources; }) visit(message.resources);
    if constexpr (requires { message.groups; }) visit(message.groups);
    if constexpr (requires { message.members; }) visit(message.members);
    if constexpr (requires { message.markers; }) visit(message.markers);
    if constexpr (requires { message.transactions; }) visit(message.transactions);
    if constexpr (requires { message.coordinators; }) visit(message.coordinators);
    return error;
}

// Returns true if Kafka's clients send a request again after this error.  The request may have
// taken effect.
constexpr bool is_retriable(ErrorCode error) {
    using enum ErrorCode;
    constexpr std::array kRetriable = {kRequestTimedOut,
                                       kNotController,
                                       kNotCoordinator,
                                       kCoordinatorNotAvailable,
                                       kCoordinatorLoadInProgress,
                                       kConcurrentTransactions,
                                       kNotLeaderOrFollower,
                                       kLeaderNotAvailable,
                                       kReplicaNotAvailable,
                                       kOffsetNotAvailable,
                                       kNotEnoughReplicas,
                                       kNotEnoughReplicasAfterAppend,
                                       kKafkaStorageError,
                                       kUnknownLeaderEpoch};
    return std::ranges::count(kRetriable, error) > 0;
}

constexpr bool is_unknown_topic(ErrorCode error) {
    return error == ErrorCode::kUnknownTopicOrPartition || error == ErrorCode::kUnknownTopicId;
}

// The types of resources in config requests.
inline constexpr std::int8_t kTopicResource = 2;
inline constexpr std::int8_t kBrokerResource = 4;
inline constexpr std::int8_t kGroupResource = 32;

}  // namespace walrus::broker_sim
