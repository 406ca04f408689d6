// Starts a run with the conversion of older data.
#pragma once

#include "walrus/simulator/broker/broker_cluster.h"

namespace walrus::broker_sim {

// Stops a healthy cluster with its data at cluster version 6, and starts the brokers again in a
// random order while their power fails.  A majority must convert the data without the last broker.
// Returns false, with a violation, if the cluster does not become healthy at the newest version.
bool convert_older_data(BrokerCluster& cluster);

}  // namespace walrus::broker_sim
