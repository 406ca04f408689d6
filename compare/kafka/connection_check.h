// Checks that a cluster accepts a client, so that a wrong address or password fails quickly.
#pragma once

#include "harness/driver/driver.h"

namespace walrus::compare {

// Connects with `properties`, which include bootstrap.servers, and requests metadata.  Fails with
// librdkafka's reason and a hint as soon as TLS or SASL fails, and otherwise after a few seconds.
Status check_connection(const harness::Settings& properties);

// Returns why the loaded librdkafka cannot use SCRAM with Kafka 4 and how to replace it, or "".
std::string why_no_scram_with_kafka4();

}  // namespace walrus::compare
