// UncleanSealer: gives up the records of one partition that only unreachable brokers have.
//
// It covers the last segment, the sealed segments and the compaction outputs.  Each step follows
// from the metadata and each command is conditional, so a repeated request completes an interrupted
// one, and concurrent requests do no harm.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "walrus/cluster/member/operations/lost_replicas.h"
#include "walrus/cluster/member/operations/operation_context.h"

namespace walrus::member {

// Returns the command that discards an output's last segment, which must be sealing.
cluster::UncleanSeal discard_last_segment(const cluster::Topic& output, std::uint64_t wall_ms);

// Offsets of a partition that an unclean seal has given up.
struct DiscardedRange {
    std::uint64_t kept_records = 0;  // The segment was sealed with this length.
    Offset first = {};
    Offset end = {};
};
using DiscardedRanges = std::map<cluster::SegmentKey, DiscardedRange>;

// Carries out one request on the controller.  `context` must outlive it.
class UncleanSealer {
public:
    UncleanSealer(const OperationContext& context, const cluster::Topic& partition,
                  std::string reason);

    // Fails with kInvalidArgument if the partition needs no unclean seal and has not had one.
    OperationStep step();

private:
    // These three propose the next commands, and return true when their part is complete.
    bool seal_last_segment(const cluster::Topic& topic);
    bool discard_lost_segments(const cluster::Topic& topic);
    bool seal_outputs(const cluster::Topic& partition);
    // Returns true if the last segment is open, but its seal is about to begin.
    bool is_about_to_seal(const cluster::Topic& topic) const;
    // Proposes the command, and records what it has discarded.
    void discard(cluster::UncleanSeal command);
    Result<std::string> report(const cluster::Topic& partition) const;

    const OperationContext& context_;
    const cluster::TopicId partition_;
    const std::string reason_;
    const cluster::Index started_at_;
    PendingCommands pending_;
    // The object store had the earlier offsets when the request began.  Later uploads pass over
    // gaps.
    const Offset uploaded_end_;
    const Offset unstable_end_;  // The unstable extents ended here when the request began.
    // The leader can replace a discarded segment by a copy from the bucket before the report.
    std::shared_ptr<DiscardedRanges> discarded_ = std::make_shared<DiscardedRanges>();
    bool was_needed_ = false;
    bool needs_upgrade_ = false;  // A sealed segment is lost, and cannot be discarded yet.
};

}  // namespace walrus::member
