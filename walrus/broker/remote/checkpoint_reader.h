// Reads checkpoints from the bucket.  All functions block.
#pragma once

#include <functional>
#include <vector>

#include "walrus/broker/remote/checkpoint_format.h"

namespace walrus::broker {

// Returns the checkpoints that have a manifest, oldest first.
Result<std::vector<CheckpointId>> list_checkpoints(objectstore::ObjectStore& store);

// These two fail with kNotFound, kCorruption or kUnsupported if the checkpoint cannot be used.
Result<Manifest> read_manifest(objectstore::ObjectStore& store, CheckpointId id);
// Holds one part in memory at a time.
Status for_each_entry(objectstore::ObjectStore& store, const Manifest& manifest,
                      const std::function<void(CheckpointEntry)>& visit);

// Returns true for an error of those functions that no retry can fix.
inline bool is_unusable(const Error& error) {
    return error.code == Errc::kNotFound || error.code == Errc::kCorruption ||
           error.code == Errc::kUnsupported;
}

}  // namespace walrus::broker
