// The keys in a bucket, and which cluster may write to it (spec/object_storage.md).
//
// Each cluster that has written to a prefix holds one generation of it.  A restore claims the next
// generation, which fences all earlier ones.  Within a generation, writer epochs fence the clusters
// that run on copies of the same disks (writer_fence.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/objectstore/object_store.h"

namespace walrus::broker {

inline constexpr const char* kObjectsFolder = "objects";
inline constexpr const char* kCheckpointsFolder = "checkpoints";

// A checkpoint has the generation, and the index of the command with which it began.
using CheckpointId = cluster::ObjectId;

// Returns "GENERATION-INDEX".  Such names sort like the ids.
std::string remote_name(cluster::ObjectId id);
std::string object_key(cluster::ObjectId id);
std::string manifest_key(CheckpointId id);
std::string part_key(CheckpointId id, std::size_t part);

struct RemoteName {
    enum class Kind : std::uint8_t { kPlain, kManifest, kPart };

    cluster::ObjectId id = 0;
    Kind kind = Kind::kPlain;
    bool is_unfinished = false;  // An interrupted write to a directory has left it.
};
// Returns nothing for a name that Walrus does not write.
std::optional<RemoteName> parse_remote_name(std::string_view name);

// The period of one Raft term in which a cluster writes.  All fields are 0 before the first one.
struct WriterEpoch {
    std::uint64_t number = 0;
    cluster::BootId boot = 0;  // The run that has begun it.  Clones differ in this field.
    std::uint64_t term = 0;

    bool operator==(const WriterEpoch&) const = default;
};

// The content of the metadata entry kBucketClaimNote.
struct BucketClaim {
    std::uint32_t generation = 0;
    std::uint64_t owner = 0;  // The cluster's number, or 0 after a read-only restore.
    WriterEpoch writer = {};  // These two need cluster version 9.
    bool is_clone = false;    // The cluster has found that it runs on a copy of its disks.

    bool operator==(const BucketClaim&) const = default;
};
inline constexpr const char* kBucketClaimNote = "cluster/object-store";
// Each line of this metadata entry is an accepted location: "URL" or "URL at ENDPOINT".
inline constexpr const char* kLocationsNote = "cluster/object-store/locations";
std::optional<BucketClaim> bucket_claim(const cluster::ClusterState& state);
std::string encode(const BucketClaim& claim);

// Returns the error of a cluster that another copy of its disks has fenced.
Error clone_error(const objectstore::ObjectStore& store);

// The following functions block.

// Writes an object, but never replaces one.  kFenced: the key has other content.  In a store
// without conditional writes, only the writer epochs prevent that.
Status write_once(objectstore::ObjectStore& store, const std::string& key, std::string_view bytes);
// Returns the highest generation, or 0 if no cluster has used the prefix.
Result<std::uint32_t> last_generation(objectstore::ObjectStore& store);
Result<bool> has_writer_epoch(objectstore::ObjectStore& store, std::uint32_t generation);
// Reads a part of an object.  It fails with kNotFound only if the store has a claim of the
// object's generation or a later one, so that a wrong location does not look like a lost object.
Status read_object(objectstore::ObjectStore& store, cluster::ObjectId id, std::uint64_t position,
                   std::span<const MutableBytes> buffers);
// Checks that the bucket has this claim.  kInvalidArgument: it is another bucket.
Status check_claim(objectstore::ObjectStore& store, const BucketClaim& claim);
// Like check_claim(), and fails with kFenced if a later generation or another cluster's writer
// epoch exists.  It records the claim's writer epoch in the bucket, unless that has been done.
Status check_ownership(objectstore::ObjectStore& store, const BucketClaim& claim);
// Stores the claim, unless its owner has done so before.  kInvalidArgument: another cluster has.
Status claim_generation(objectstore::ObjectStore& store, const BucketClaim& claim);

}  // namespace walrus::broker
