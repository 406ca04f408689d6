// The additional Kafka listeners with their own security settings (listener_security).
#pragma once

#include <vector>

#include "walrus/net/frame_server.h"
#include "walrus/node/config/config.h"
#include "walrus/node/kafka/listener.h"

namespace walrus::node {

Setting listener_security_setting();

// Returns kafka_listeners with the security settings that apply to each.  A listener inherits those
// of client_tls_* that it does not set.  kInvalidArgument: a setting is wrong or has no effect.
Result<std::vector<kafka::Listener>> configured_listeners(const Config& config);

// Returns the listeners of a config that has been validated.
std::vector<kafka::Listener> valid_listeners(const Config& config);

// Reads the certificates of a listener.  kInvalidArgument: a file cannot be used.
Result<net::ServerTls> load_listener_tls(const kafka::Listener& listener);

}  // namespace walrus::node
