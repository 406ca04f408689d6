#include "compare/kafka/streams/topic_handles.h"

namespace walrus::compare {

TopicHandles::TopicHandles(rd_kafka_t& client, const harness::TopicSet& topics,
                           harness::TopicRange range)
    : first_(range.begin), partitions_(topics.partitions) {
    for (std::uint32_t topic = range.begin; topic < range.end; ++topic) {
        handles_.emplace_back(rd_kafka_topic_new(&client, topics.names[topic].c_str(), nullptr));
        positions_[handles_.back().get()] = topic;
    }
}

std::optional<std::uint32_t> TopicHandles::number(const rd_kafka_topic_t* topic,
                                                  std::int32_t partition) const {
    const auto found = positions_.find(topic);
    const auto within_topic = static_cast<std::uint32_t>(partition);
    if (found == positions_.end() || within_topic >= partitions_) return std::nullopt;
    return found->second * partitions_ + within_topic;
}

std::optional<harness::IncomingRecord> TopicHandles::record(
    const rd_kafka_message_t& message) const {
    const auto partition = number(message.rkt, message.partition);
    if (!partition) return std::nullopt;
    return incoming_record(message, *partition);
}

harness::IncomingRecord incoming_record(const rd_kafka_message_t& message,
                                        std::uint32_t partition) {
    rd_kafka_timestamp_type_t type = RD_KAFKA_TIMESTAMP_NOT_AVAILABLE;
    const std::int64_t timestamp_ms = rd_kafka_message_timestamp(&message, &type);
    return {.partition = partition,
            .offset = message.offset,
            .key = {static_cast<const std::byte*>(message.key), message.key_len},
            .value = {static_cast<const std::byte*>(message.payload), message.len},
            .stamp = stamp_of(message),
            .timestamp_type = type == RD_KAFKA_TIMESTAMP_LOG_APPEND_TIME
                                  ? harness::TimestampType::kLogAppendTime
                                  : harness::TimestampType::kCreateTime,
            .timestamp_ms = timestamp_ms};
}

Bytes stamp_of(const rd_kafka_message_t& message) {
    rd_kafka_headers_t* headers = nullptr;
    const void* data = nullptr;
    std::size_t size = 0;
    if (rd_kafka_message_headers(&message, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR ||
        rd_kafka_header_get_last(headers, kStampHeader, &data, &size) !=
            RD_KAFKA_RESP_ERR_NO_ERROR) {
        return {};
    }
    return {static_cast<const std::byte*>(data), size};
}

client::RdPartitions partition_list(const harness::TopicSet& topics,
                                    const std::vector<std::int64_t>& offsets) {
    client::RdPartitions list(
        rd_kafka_topic_partition_list_new(static_cast<int>(topics.partition_count())));
    for (std::uint32_t number = 0; number < topics.partition_count(); ++number) {
        rd_kafka_topic_partition_list_add(list.get(),
                                          topics.names[number / topics.partitions].c_str(),
                                          static_cast<std::int32_t>(number % topics.partitions))
            ->offset = offsets[number];
    }
    return list;
}

}  // namespace walrus::compare
