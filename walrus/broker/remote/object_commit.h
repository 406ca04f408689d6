// Stores one object: reserves its id, uploads it, and commits its extents.
#pragma once

#include <functional>
#include <string>

#include "walrus/broker/core.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

// A CommitObject command of this many extents fits every metadata log.
inline constexpr std::size_t kExtentsPerObject = 2'048;

// Fills in the object's id and size in `command`.  A crash at any step leaves at most a reservation
// and an unreferenced object, which the Cleaner removes.  `done` is not called once the broker is
// closed or `jobs` is stopped.
void commit_object(Core& core, member::Jobs& jobs, const BucketClaim& claim, std::string bytes,
                   cluster::CommitObject command,
                   std::function<void(Result<cluster::ObjectId>)> done);

}  // namespace walrus::broker
