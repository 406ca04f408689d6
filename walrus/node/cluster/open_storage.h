// Opens what a server stands on: a member of a cluster, of one at first.
#pragma once

#include <memory>

#include "walrus/base/result.h"
#include "walrus/node/cluster/cluster_storage.h"

namespace walrus::node {

// Goes on as the member that the directory holds, joins the cluster that the configuration names,
// or begins one.  Who begins on an empty disk and can be reached from other machines first listens
// for a cluster that misses it (cluster/member/joining/claims.h).  Errors are those of
// ClusterStorage::open(); kAlreadyExists also: a cluster takes this server for a node that it is
// not.
Result<std::unique_ptr<ClusterStorage>> open_storage(StorageParts parts);

}  // namespace walrus::node
