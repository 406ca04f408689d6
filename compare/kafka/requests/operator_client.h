// The OperatorClient of all brokers that speak Kafka's protocol.
#pragma once

#include <memory>

#include "compare/kafka/kafka_options.h"
#include "harness/driver/operator_client.h"

namespace walrus::compare {

// New topics get `topic_config`, except for the configs that delete records.  The client sends raw
// requests, because a library's retry can turn an accepted request into a rejected one.
std::unique_ptr<harness::OperatorClient> make_operator_client(const KafkaOptions& options,
                                                              harness::Settings topic_config);

}  // namespace walrus::compare
