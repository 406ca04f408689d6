// An ObjectStore in Amazon S3, or in a server with its API.
#pragma once

#include "walrus/objectstore/options.h"

namespace walrus::objectstore::s3 {

// The store repeats a request a few times after a transient error.  If the server names another
// region for the bucket, the store switches to that region.
Result<std::unique_ptr<ObjectStore>> make_store(const Location& location, const Options& options,
                                                env::Env& disk, Clock& clock, Random& random);

}  // namespace walrus::objectstore::s3
