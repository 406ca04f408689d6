// TopicUuids: how Kafka's clients tell a topic from a later one of the same name.
//
//   8 bytes that follow from the cluster's name | the topic's number there, big-endian
#pragma once

#include <cstdint>
#include <string_view>

#include "walrus/broker/types.h"

namespace walrus::broker {

class TopicUuids {
public:
    TopicUuids() = default;  // Of no cluster: knows none.
    explicit TopicUuids(std::string_view cluster_id);

    // `number` is not 0, and never given to another topic.
    TopicUuid uuid_of(std::uint64_t number) const;
    // 0: it is of another cluster.
    std::uint64_t number_of(const TopicUuid& uuid) const;

private:
    std::uint64_t cluster_ = 0;
};

}  // namespace walrus::broker
