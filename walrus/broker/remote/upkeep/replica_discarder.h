// ReplicaDiscarder: lets a broker that is down be decommissioned if the bucket has its last
// replicas.
//
// It reads a segment's records from the bucket before it discards the replica.  Damage cancels the
// decommission, and an outage of the bucket delays it.  The leader copies the records back later.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/extent_damage.h"
#include "walrus/cluster/metadata/segment_cursor.h"

namespace walrus::broker {

inline constexpr const char* kDiscardActivity = "verification for a decommission";

// Used on the controller's main loop, for one term.  It stops silently when it is destroyed.
class ReplicaDiscarder : public std::enable_shared_from_this<ReplicaDiscarder> {
public:
    ReplicaDiscarder(Core& core, member::Jobs& jobs, const BucketClaim& claim)
        : core_(core), jobs_(jobs), claim_(claim) {}

    // Continues the search for such replicas, unless one is being verified.
    void tick();

private:
    struct Candidate {
        cluster::SegmentKey key = {};
        cluster::Epoch epoch = {};
        cluster::TopicId partition = 0;  // It differs from the key's for a compaction output.
        Offset from = {};
        Offset to = {};
        std::vector<cluster::Extent> extents = {};

        bool operator==(const Candidate&) const = default;
    };

    // Returns nothing unless a decommission waits for this segment and the bucket has it.
    std::optional<Candidate> candidate_of(const cluster::SegmentKey& key) const;
    // Reads the candidate's extents from this one on.
    void verify(std::size_t number);
    // Discards the candidate, unless it has changed during the reads.
    void discard();
    // Reports the failure, and pauses before the next candidate.
    void fail(const Status& status);

    Core& core_;
    member::Jobs& jobs_;
    const BucketClaim claim_;
    cluster::SegmentCursor cursor_;
    std::optional<Candidate> current_;
    std::uint64_t retry_at_ms_ = 0;
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
