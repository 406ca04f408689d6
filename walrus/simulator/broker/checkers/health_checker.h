// The checks of a cluster that has come to rest after its faults and operations.
#pragma once

#include <string>

#include "walrus/simulator/broker/broker_cluster.h"

namespace walrus::broker_sim {

// Returns what `walrus-cli doctor` would complain about, or what the brokers disagree on, or "".
// Records a violation for damage that cannot go away.  All members must be running.
std::string check_health(BrokerCluster& cluster);

// Adds the brokers' files and the controller's segments to the trace.
void trace_state(BrokerCluster& cluster);

}  // namespace walrus::broker_sim
