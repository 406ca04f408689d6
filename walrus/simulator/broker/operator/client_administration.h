// The operator's work on what belongs to clients: users, ACLs, quotas, groups and transactions.
#pragma once

#include <memory>

#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// Turns on authentication and authorization.  Resources without an ACL stay open to all clients.
void enable_security(BrokerSettings& settings);

// Starts a routine that checks each accepted change by its effect on a client.
std::unique_ptr<Workload> start_client_administration(BrokerCluster& cluster);

}  // namespace walrus::broker_sim
