// The keys in a bucket, and which cluster may write to it (spec/object_storage.md).
//
// Each cluster that has written to a prefix holds one generation of it.  A restore claims the next
// generation, which fences all earlier ones.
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

// The content of the metadata entry kBucketClaimNote.
struct BucketClaim {
    std::uint32_t generation = 0;
    std::uint64_t owner = 0;  // The cluster's number, or 0 after a read-only restore.

    bool operator==(const BucketClaim&) const = default;
};
inline constexpr const char* kBucketClaimNote = "cluster/object-store";
std::optional<BucketClaim> bucket_claim(const cluster::ClusterState& state);
std::string encode(const BucketClaim& claim);

// The following functions block.

// Returns the highest generation, or 0 if no cluster has used the prefix.
Result<std::uint32_t> last_generation(objectstore::ObjectStore& store);
// Reads a part of an object.  It fails with kNotFound only if the store has a claim of the
// object's generation or a later one, so that a wrong location does not look like a lost object.
Status read_object(objectstore::ObjectStore& store, cluster::ObjectId id, std::uint64_t position,
                   std::span<const MutableBytes> buffers);
// Checks that the bucket has this claim.  kInvalidArgument: it is another bucket.
Status check_claim(objectstore::ObjectStore& store, const BucketClaim& claim);
// Like check_claim(), and fails with kFenced if a later generation exists.
Status check_ownership(objectstore::ObjectStore& store, const BucketClaim& claim);
// Stores the claim, unless its owner has done so before.  kInvalidArgument: another cluster has.
Status claim_generation(objectstore::ObjectStore& store, const BucketClaim& claim);

}  // namespace walrus::broker
