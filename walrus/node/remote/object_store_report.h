// The admin endpoints and the metrics of the object store.
#pragma once

#include <string_view>

#include "walrus/broker/remote/remote_status.h"
#include "walrus/node/admin/exposition.h"
#include "walrus/node/cluster/member_admin.h"

namespace walrus::node {

// Returns the error for requests to a broker without an object store.
Error no_object_store(const cluster::ClusterState& state);
bool is_object_store_verb(std::string_view verb);
// `storage` is null if the broker has no object store.
void operate_on_object_store(broker::RemoteStorage* storage, const cluster::ClusterState& state,
                             std::string_view verb, const JsonCallback& done);
// Without an object store, the families have no samples.
void add_object_store_metrics(Exposition& out, const broker::RemoteStorage* storage);

}  // namespace walrus::node
