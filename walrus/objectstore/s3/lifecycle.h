// Reads the lifecycle configuration of a bucket.
#pragma once

#include <string_view>

namespace walrus::objectstore::s3 {

// Returns true if a rule expires all noncurrent versions of all keys that begin with `prefix`.
// `xml` is the response to GetBucketLifecycleConfiguration.
bool expires_noncurrent_versions(std::string_view xml, std::string_view prefix);

}  // namespace walrus::objectstore::s3
