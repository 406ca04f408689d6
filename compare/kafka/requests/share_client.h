// The share consumer (KIP-932) of fault runs and steps, for all brokers that speak Kafka's
// protocol.
//
// Debian's librdkafka has no share consumer, so this one uses the project's own codec.  It needs
// version 2 of ShareFetch, which Kafka has had since 4.2.
#pragma once

#include <memory>
#include <string>

#include "harness/driver/share_group.h"
#include "walrus/client/kafka_options.h"

namespace walrus::compare {

// Implements RequestClient::open_share_group().
Result<std::unique_ptr<harness::ShareGroup>> open_kafka_share_group(
    const client::KafkaOptions& options, const harness::TopicSet& topics, const std::string& name,
    bool is_read_committed);

}  // namespace walrus::compare
