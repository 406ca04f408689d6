// Looks at a cluster while no transaction commits, so that none is seen in part.
#pragma once

#include <functional>

#include "walrus/base/result.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client::backup {

// Runs `look`, again when a transaction has committed meanwhile.  Commits wait for it if the user
// may alter the cluster.  kTimeout: there was no such moment.
Status between_commits(KafkaNodes& nodes, const std::function<Status()>& look);

}  // namespace walrus::client::backup
