// Verifies that the object store has everything that a checkpoint needs.
#pragma once

#include "walrus/broker/core.h"
#include "walrus/node/remote/checkpoint_listing.h"

namespace walrus::node {

// Downloads the records of the checkpoint, or of the newest one, and checks their checksums.  With
// `is_presence_only`, it only looks for the objects in a listing.  It reports damage to the cluster
// and in the result of `operation`, whose progress counts bytes.  The operation fails with kClosed
// if the store is unusable, and with kNotFound if the checkpoint does not exist or has expired.
void verify_checkpoint(const BucketOperationPtr& operation, broker::MainCore& core,
                       const CheckpointSource& source, std::optional<broker::CheckpointId> wanted,
                       bool is_presence_only);

}  // namespace walrus::node
