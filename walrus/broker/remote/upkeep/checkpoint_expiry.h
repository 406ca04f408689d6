// Decides which checkpoints are kept, and deletes the others.
#pragma once

#include <map>
#include <optional>

#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

// An unreadable manifest has the default summary.
struct CheckpointSummary {
    std::uint64_t wall_ms = 0;
    cluster::Index end_index = UINT64_MAX;
    bool is_complete = false;
};

struct KeptCheckpoints {
    // It includes earlier generations.  A manifest is read only if its summary is needed.
    std::map<CheckpointId, std::optional<CheckpointSummary>> all = {};
    // The index of the oldest of the most recent checkpoints, or 0 if this generation has none.
    cluster::Index recent_index = 0;
    // For each older checkpoint, by its index, the highest end index up to that checkpoint.
    std::map<cluster::Index, cluster::Index> older_ends = {};
    bool has_changed = false;  // A checkpoint has come or gone since the previous result.

    // Returns true if a kept or a running checkpoint of this generation can have the object.
    bool may_need(cluster::Index reserved, cluster::Index released) const;
    // Returns true if the checkpoint may have lost its objects.  Its manifest can exist
    // nevertheless, because a write that has timed out can arrive much later.
    bool has_expired(std::uint32_t generation, CheckpointId id) const;
};

// The cleanup entry tells the other brokers which checkpoints have kept their objects.
std::string cleanup_text(std::uint32_t generation, const KeptCheckpoints& kept);
KeptCheckpoints parse_cleanup_text(std::uint32_t generation, const std::string& text);
// Applies KeptCheckpoints::has_expired() to the cleanup entry.
bool has_expired(const cluster::ClusterState& state, CheckpointId id);

// Keeps the most recent, the hourly and the daily checkpoints, the newest complete one, those in
// `in_use`, and those of earlier generations.  `previous` is the last result.  It blocks.
Result<KeptCheckpoints> expire_checkpoints(RemoteContext& remote, const BucketClaim& claim,
                                           const std::vector<CheckpointId>& in_use,
                                           const KeptCheckpoints& previous);

}  // namespace walrus::broker
