// Guards around a change of the bucket's owner (spec/object_storage.md).  All functions block.
#pragma once

#include <functional>

#include "walrus/broker/remote/bucket.h"

namespace walrus::broker {

// Each broker calls respond_to_challenge() at this interval.
inline constexpr std::uint64_t kChallengePollMs = 2'000;
// A cluster that has not responded to a challenge by then counts as stopped.
inline constexpr std::uint64_t kChallengeTimeoutMs = 5'000;

using Pause = std::function<void(std::uint64_t duration_ms)>;

// Returns true if the cluster of the highest generation responds within 5 s.  A cluster without
// access to the bucket or of an earlier release does not respond.
Result<bool> is_owner_running(objectstore::ObjectStore& store, const Pause& pause);
// Asks a running cluster with the same claim to begin its next writer epoch.
Status challenge_writer(objectstore::ObjectStore& store, const BucketClaim& claim);
Status end_writer_challenge(objectstore::ObjectStore& store, const BucketClaim& claim);
// Responds to is_owner_running().  Returns true if it finds the challenge of challenge_writer()
// for the claim's epoch instead.
Result<bool> respond_to_challenge(objectstore::ObjectStore& store, const BucketClaim& claim);

// Claims the generation after the highest one and after `own`, which fences all other clusters.  A
// repeated call returns the same claim, unless a cluster has begun to write under it.
Result<BucketClaim> claim_next_generation(objectstore::ObjectStore& store, const BucketClaim& own);

// Deletes the manifests of the generations before `claim`, and returns their number.  The cleanup
// then deletes their objects.  kInvalidArgument: `needs_own` is set, and they are the only ones.
Result<std::size_t> release_earlier_generations(objectstore::ObjectStore& store,
                                                const BucketClaim& claim, bool needs_own);

}  // namespace walrus::broker
