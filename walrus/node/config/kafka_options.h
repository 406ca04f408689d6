// Translates the broker's settings into the options of its Kafka service.
#pragma once

#include <string>

#include "walrus/node/config/config.h"
#include "walrus/node/kafka/service.h"

namespace walrus::node {

// `address` is the advertised address of the Kafka listener.
kafka::KafkaOptions kafka_options(const Config& config, const std::string& address);

}  // namespace walrus::node
