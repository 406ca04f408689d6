// Lists the SCRAM users and quotas of a cluster, which the Kafka protocol cannot copy.
#pragma once

#include <set>
#include <string>

#include "walrus/client/kafka_nodes.h"

namespace walrus::client::backup {

struct PrincipalSettings {
    std::set<std::string> names;  // Examples: "SCRAM user alice", "the quota of user alice".
    bool is_denied = false;       // The principal may not list some of them.
};

// A cluster that is too old to list them has none in the result.
Result<PrincipalSettings> list_users_and_quotas(KafkaNodes& nodes);

// Returns true if the cluster lists an ACL.
Result<bool> lists_acls(KafkaNodes& nodes);

}  // namespace walrus::client::backup
