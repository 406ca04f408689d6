// Checks that a cluster accepts a client, so that a wrong address or password fails quickly.
#pragma once

#include "harness/driver/driver.h"

namespace walrus::compare {

// Connects with `properties`, which include bootstrap.servers, and requests metadata.  Fails with
// librdkafka's reason and a hint as soon as TLS or SASL fails, and otherwise after a few seconds.
Status check_connection(const harness::Settings& properties);

}  // namespace walrus::compare
