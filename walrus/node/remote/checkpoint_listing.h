// Describes the checkpoints in the object store, for the admin API.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "walrus/broker/remote/checkpoint_format.h"
#include "walrus/node/remote/bucket_operation.h"

namespace walrus::node {

// Turns a failure of the store into kClosed, so that it does not look like a finding.
Error store_unavailable(const Error& cause);

// The methods block.  They fail with kClosed if the store is unusable, or is not the cluster's.
struct CheckpointSource {
    objectstore::ObjectStore& store;
    std::uint32_t generation = 0;  // The cluster's generation, or 0 before its claim.
    std::string cleanup_text =
        {};  // The cleanup entry, which tells which checkpoints have expired.

    // Returns the checkpoints, the oldest first.
    Result<std::vector<broker::CheckpointId>> list() const;
    // Returns `wanted`, or else the cluster's newest checkpoint.  kNotFound: it does not exist.
    Result<broker::CheckpointId> find(std::optional<broker::CheckpointId> wanted) const;
};

// Returns the name, the time and the state of a checkpoint, and its incomplete partitions.
nlohmann::ordered_json manifest_json(const broker::Manifest& manifest);

// Finishes `operation` with the list of all checkpoints, or of those that have `topic`.
void describe_checkpoints(const BucketOperationPtr& operation, const CheckpointSource& source,
                          const std::string& topic);
// Returns the document with the topics of one checkpoint.  Blocks.
Result<std::string> describe_checkpoint(const CheckpointSource& source,
                                        std::optional<broker::CheckpointId> wanted);

}  // namespace walrus::node
