// Kafka's internal topics, which hold the state of its coordinators.
#pragma once

#include <cstdint>
#include <string_view>

#include "walrus/base/result.h"

namespace walrus::client {

inline constexpr std::string_view kConsumerOffsetsTopic = "__consumer_offsets";

// Returns true if Kafka reserves `name` for an internal topic.
bool is_internal_topic(std::string_view name);

// Returns the kNotLeader error for a partition of kConsumerOffsetsTopic that has no leader.
Error offline_coordinator(std::int32_t partition);

}  // namespace walrus::client
