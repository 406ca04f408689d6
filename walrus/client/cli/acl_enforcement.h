// Checks whether the brokers enforce the ACLs that the cluster stores.
//
// ACLs are stored once for the cluster, but each broker enforces them only if its own configuration
// enables authorization.
#pragma once

#include <string>
#include <vector>

#include "walrus/client/kafka_nodes.h"

namespace walrus::client {

// Sends DescribeAcls to every broker in the metadata.  Returns one warning for each broker that has
// authorization disabled or that could not be checked.  An empty result means that all of them
// enforce ACLs.
std::vector<std::string> acl_enforcement_warnings(KafkaNodes& nodes);

}  // namespace walrus::client
