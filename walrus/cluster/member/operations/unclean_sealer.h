// UncleanSealer: gives up the records of one partition that only the named brokers have.
//
// It covers the last segment, the sealed segments and the compaction outputs.  Each step follows
// from the metadata and each command is conditional, so a repeated request completes an interrupted
// one, and concurrent requests do no harm.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/cluster/member/operations/lost_replicas.h"
#include "walrus/cluster/member/operations/operation_context.h"
#include "walrus/cluster/member/operations/seal_preview.h"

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
    // Without `brokers`, the request names those that the partition's last segment waits for.
    UncleanSealer(const OperationContext& context, const cluster::Topic& partition,
                  std::string reason, std::optional<std::vector<cluster::NodeId>> brokers);

    // Fails with kInvalidArgument if the partition needs no unclean seal and has not had one, or if
    // the request names too few brokers.
    OperationStep step();
    // Discards nothing, and returns an encoded SealPreview.
    OperationStep preview();

private:
    // Waits until the last segment is healthy or stuck, and then determines and checks the named
    // brokers.  Returns nothing while it waits.
    std::optional<Status> prepare(const cluster::Topic& partition);
    // Names the brokers that the last segment waits for, unless that is ambiguous.
    Status name_awaited_brokers(const cluster::Topic& partition,
                                const std::vector<cluster::NodeId>& awaited);
    // Returns nothing unless the segment has records, or may have some, that no live replica has.
    std::optional<cluster::StuckSeal> unavailable(const cluster::Topic& stored,
                                                  const cluster::Segment& segment) const;
    // Returns true if each of the brokers was named or has been removed.
    bool are_named(const std::vector<cluster::NodeId>& brokers) const;
    SealPreview make_preview(const cluster::Topic& partition) const;
    // These two propose the next commands, and return true when their part is complete.
    bool discard_segments(const cluster::Topic& stored);
    bool seal_outputs(const cluster::Topic& partition);
    // Returns true if the last segment is open, but its seal is about to begin.
    bool is_about_to_seal(const cluster::Topic& topic) const;
    // Returns true if the last segment's seal is about to begin, or may still end without a loss.
    bool is_sealing_cleanly(const cluster::Topic& topic) const;
    // Proposes the command, and records what it has discarded.
    void discard(cluster::UncleanSeal command);
    // Describes the records that stay unavailable because their brokers were not named, or is
    // empty.
    std::string describe_untouched(const cluster::Topic& partition) const;
    Result<std::string> report(const cluster::Topic& partition) const;

    const OperationContext& context_;
    const cluster::TopicId partition_;
    const std::string reason_;
    std::optional<std::vector<cluster::NodeId>> brokers_;  // It is set after prepare().
    const cluster::Index started_at_;
    StuckSeals stuck_;  // As of the current step.
    PendingCommands pending_;
    // The object store had the earlier offsets when the request began.  Later uploads pass over
    // gaps.
    const Offset uploaded_end_;
    // The unstable extents with unknown transactions ended here when the request began.
    const Offset unstable_end_;
    // The leader can replace a discarded segment by a copy from the bucket before the report.
    std::shared_ptr<DiscardedRanges> discarded_ = std::make_shared<DiscardedRanges>();
    bool was_needed_ = false;
};

}  // namespace walrus::member
