#include "compare/kafka/requests/cluster_client.h"

#include <fmt/format.h>

#include <algorithm>

namespace walrus::compare {

Status status_of_code(kafka::ErrorCode code, kafka::ApiKey api) {
    using enum kafka::ErrorCode;
    if (code == kNone || code == kDuplicateSequenceNumber) return {};
    Error error = client::kafka_error(code, kafka::api_of(api).name);
    if (code == kMessageTooLarge)
        error.message += "; lower batch_bytes, or raise the topic config max.message.bytes";
    for (const auto passing : {kRequestTimedOut, kUnknownTopicOrPartition, kConcurrentTransactions,
                               kNotEnoughReplicasAfterAppend, kOutOfOrderSequenceNumber,
                               kOperationNotAttempted, kKafkaStorageError, kNetworkException,
                               kFetchSessionIdNotFound, kInvalidFetchSessionEpoch})
        if (code == passing) error.code = Errc::kNotLeader;
    return error;
}

Result<std::uint32_t> partition_number(const harness::TopicSet& topics, const std::string& name,
                                       std::int32_t index) {
    // The names of a run's topics are in ascending order.
    const auto found = std::ranges::lower_bound(topics.names, name);
    const auto within_topic = static_cast<std::uint32_t>(index);
    if (found == topics.names.end() || *found != name || within_topic >= topics.partitions)
        return Error{Errc::kIo,
                     fmt::format("a response names the unknown partition {}-{}", name, index)};
    return static_cast<std::uint32_t>(found - topics.names.begin()) * topics.partitions +
           within_topic;
}

}  // namespace walrus::compare
