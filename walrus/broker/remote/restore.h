// Turns a checkpoint in the bucket into the first metadata of a new cluster.
//
// No record is downloaded.  Every partition starts with remote history up to the checkpoint.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "walrus/broker/remote/bucket_owner.h"
#include "walrus/broker/remote/checkpoint_reader.h"

namespace walrus::broker {

// A restore skips the leader epochs that the old cluster may have issued after the checkpoint.
inline constexpr std::uint32_t kRestoreSkipsEpochs = 1'000;

struct RestoreRequest {
    std::optional<CheckpointId> checkpoint = {};  // The newest one is the default.
    // The number of the new cluster.  With 0, the cluster never writes to the bucket.
    std::uint64_t owner = 0;
    std::uint64_t wall_ms = 0;
    // If it is set, the restore fails instead of fencing a cluster that is running.
    Pause pause = {};
    // Unless it is set, a restore with an owner rejects an older checkpoint that lacks objects.
    bool accepts_missing_objects = false;
};

struct RestoredCluster {
    CheckpointId checkpoint = 0;
    std::uint64_t checkpoint_ms = 0;
    cluster::ClusterData metadata = {};
    std::uint64_t incomplete_count = 0;  // These two are those of the manifest.
    std::vector<IncompletePartition> incomplete = {};
};

// These functions block.

// Fences the cluster that has written the checkpoint, unless the restore is read-only.  A restore
// that finds no usable checkpoint fences nothing, and an interrupted one can be repeated.
// kInvalidArgument: there is no such checkpoint.  kCorruption, kUnsupported: it cannot be read.
Result<RestoredCluster> restore_cluster(objectstore::ObjectStore& store,
                                        const RestoreRequest& request);

// Lists the bucket, and returns the keys of the objects that the metadata needs and does not find.
Result<std::vector<std::string>> missing_objects(objectstore::ObjectStore& store,
                                                 const cluster::ClusterData& metadata);

}  // namespace walrus::broker
