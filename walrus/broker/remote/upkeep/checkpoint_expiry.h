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
};

// Keeps the most recent, the hourly and the daily checkpoints, the newest complete one, those in
// `in_use`, and those of earlier generations.  `previous` is the last result.  It blocks.
Result<KeptCheckpoints> expire_checkpoints(RemoteContext& remote, const BucketClaim& claim,
                                           const std::vector<CheckpointId>& in_use,
                                           const KeptCheckpoints& previous);

}  // namespace walrus::broker
