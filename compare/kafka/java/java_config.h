// The properties with which Kafka's Java producers and consumers run.
#pragma once

#include "compare/kafka/kafka_options.h"

namespace walrus::compare {

// Returns the user's client properties in `settings` without translating them, and the driver
// settings that stand for a property.  `options` has been parsed from the same settings.
// Fails with kInvalidArgument for a setting that the Java client cannot honour.
Result<ClientProperties> read_java_config(const harness::Settings& settings,
                                          const KafkaOptions& options);

harness::Settings java_producer_config(const KafkaOptions& options);
harness::Settings java_consumer_config(const KafkaOptions& options);

}  // namespace walrus::compare
