// Guards around a change of the bucket's owner (spec/object_storage.md).  All functions block.
#pragma once

#include <functional>

#include "walrus/broker/remote/bucket.h"

namespace walrus::broker {

// Each broker calls respond_to_challenge() at this interval.
inline constexpr std::uint64_t kChallengePollMs = 2'000;

using Pause = std::function<void(std::uint64_t duration_ms)>;

// Returns true if the cluster of the highest generation responds within 5 s.  A cluster without
// access to the bucket or of an earlier release does not respond.
Result<bool> is_owner_running(objectstore::ObjectStore& store, const Pause& pause);
Status respond_to_challenge(objectstore::ObjectStore& store, const BucketClaim& claim);

// Claims the generation after the highest one and after `own`, which fences all other clusters.  A
// repeated call returns the same claim.
Result<BucketClaim> claim_next_generation(objectstore::ObjectStore& store, const BucketClaim& own);

// Deletes the manifests of the generations before `claim`, and returns their number.  The cleanup
// then deletes their objects.  kInvalidArgument: `needs_own` is set, and they are the only ones.
Result<std::size_t> release_earlier_generations(objectstore::ObjectStore& store,
                                                const BucketClaim& claim, bool needs_own);

}  // namespace walrus::broker
