// Copies the remaining extents of sparse objects into a new object, so that they can be deleted.
//
// Partitions share objects, so a quiet partition would otherwise keep expired records of the
// others.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

// Returns true if most of the object is unused.  A rewrite then copies less than it frees, and the
// footer of an object with tiny extents does not count as unused.
bool is_sparse(const cluster::StoredObject& object);

// Receives the objects that did not fit, and the last error.
using RewriteCallback = std::function<void(std::vector<cluster::ObjectId>, const Status&)>;

// The rewrite stops silently when the result is destroyed.  It is used on the main loop.
[[nodiscard]] std::shared_ptr<const void> rewrite_objects(Core& core, member::Jobs& jobs,
                                                          const BucketClaim& claim,
                                                          std::vector<cluster::ObjectId> objects,
                                                          RewriteCallback done);

}  // namespace walrus::broker
