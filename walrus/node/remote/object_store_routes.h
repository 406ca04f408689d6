// The admin API's routes for the object store and its checkpoints.
#pragma once

#include <functional>

#include "walrus/node/admin/http_router.h"
#include "walrus/node/cluster/member_admin.h"

namespace walrus::node {

// `operate` runs a request on the main loop, and fills in the response.
void add_object_store_routes(
    HttpRouter& router, const std::function<void(const OperationRequest&, HttpResponse&)>& operate);

}  // namespace walrus::node
