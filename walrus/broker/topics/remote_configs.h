// Kafka's rules for combinations of the topic configs of tiered storage.
#pragma once

#include "walrus/broker/core.h"

namespace walrus::broker {

// Checks a topic's new config.  `before` is null for a new topic.  kInvalidArgument.
Status check_remote_configs(const Core& core, const cluster::TopicConfig* before,
                            const cluster::TopicConfig& config);

}  // namespace walrus::broker
