// TopicHandles: maps between librdkafka's topic objects and the partition numbers of a TopicSet.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

#include "harness/driver/streams.h"
#include "walrus/client/rdkafka.h"

namespace walrus::compare {

// The name of the record header that carries the harness's stamp.
inline constexpr const char* kStampHeader = "walrus";

// Holds a reference to each topic of `range`, so it must be destroyed before the client.
class TopicHandles {
public:
    TopicHandles(rd_kafka_t& client, const harness::TopicSet& topics, harness::TopicRange range);

    rd_kafka_topic_t* handle(std::uint32_t topic) const { return handles_[topic - first_].get(); }
    // Returns the number of a partition, or nothing if the TopicSet does not have that partition.
    std::optional<std::uint32_t> number(const rd_kafka_topic_t* topic,
                                        std::int32_t partition) const;
    // Returns the record in `message`, or nothing if its partition is not in the TopicSet.
    std::optional<harness::IncomingRecord> record(const rd_kafka_message_t& message) const;

private:
    std::uint32_t first_;
    std::uint32_t partitions_;
    std::vector<client::RdTopic> handles_;
    std::unordered_map<const rd_kafka_topic_t*, std::uint32_t> positions_;
};

// Returns the stamp of `message`, or no bytes if it has none.
Bytes stamp_of(const rd_kafka_message_t& message);

// Returns all partitions of `topics` in the order of their numbers, with these offsets.
client::RdPartitions partition_list(const harness::TopicSet& topics,
                                    const std::vector<std::int64_t>& offsets);

// Returns the fields of the message.  They are valid for as long as the message is.
harness::IncomingRecord incoming_record(const rd_kafka_message_t& message, std::uint32_t partition);

}  // namespace walrus::compare
