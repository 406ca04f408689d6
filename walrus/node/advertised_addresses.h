// The addresses at which a broker tells clients to reach it.
#pragma once

#include <vector>

#include "walrus/node/kafka/listener.h"
#include "walrus/node/server.h"
#include "walrus/node/storage.h"

namespace walrus::node {

// Sets the text address, the Kafka address and the Kafka port of `parts`, from its config and the
// open listeners.  The address of a listener that is off stays empty.
void set_advertised_addresses(const OpenPorts& ports, const std::vector<kafka::Listener>& listeners,
                              StorageParts& parts);

}  // namespace walrus::node
