#include "walrus/cluster/member/operations/unclean_sealer.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>
#include <vector>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/log.h"
#include "walrus/cluster/metadata/output_status.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/repair/missing_replicas.h"

namespace walrus::member {
namespace {

// Describes the records that commands after index `since` gave up, the newest first.
std::vector<std::string> describe_losses(const cluster::ClusterState& state,
                                         const cluster::Topic& partition, cluster::Index since) {
    constexpr std::size_t kListedSegments = 3;
    std::vector<std::string> losses;
    std::size_t count = 0;
    const Offset start = std::max(partition.log_start_offset(), partition.compacted.end);
    for (const auto& [number, segment] : std::views::reverse(partition.segments)) {
        if (segment.lost_records == 0 || segment.version <= since || segment.end() <= start)
            continue;
        if (++count > kListedSegments) continue;
        losses.push_back(fmt::format(
            "segment {} of partition {} was sealed with {} records; offsets {} to {} are lost",
            number, partition.name, segment.length, segment.base.value + segment.length,
            segment.end().value - 1));
    }
    if (count > kListedSegments)
        losses.push_back(
            fmt::format("{} earlier segments lost records too (see `walrus-cli cluster segments`)",
                        count - kListedSegments));
    const cluster::Compacted& compacted = partition.compacted;
    const cluster::Topic* const output = state.topic(compacted.companion);
    if (output == nullptr) return losses;
    for (const auto& [number, segment] : output->segments) {
        const Offset first = compacted.base + segment.base.value + segment.length;
        if (segment.lost_records == 0 || segment.version <= since || first >= compacted.end)
            continue;
        losses.push_back(
            fmt::format("the compacted records of partition {} at offsets {} to {} are lost",
                        partition.name, first.value, first.value + segment.lost_records - 1));
    }
    return losses;
}

}  // namespace

bool has_no_live_replica(const cluster::ClusterState& state, const cluster::Segment& segment) {
    return segment.length > 0 && cluster::live_replicas(state.data(), segment) == 0;
}

cluster::UncleanSeal discard_last_segment(const cluster::Topic& output, std::uint64_t wall_ms) {
    return {.key = {output.id, output.last().number},
            .expect_epoch = output.last().epoch,
            .reason = "unsealed compaction output is never read",
            .wall_ms = wall_ms};
}

UncleanSealer::UncleanSealer(const OperationContext& context, const cluster::Topic& partition,
                             std::string reason)
    : context_(context),
      partition_(partition.id),
      reason_(std::move(reason)),
      started_at_(context.state.applied_index()) {}

OperationStep UncleanSealer::step() {
    const cluster::Topic* const partition = context_.state.topic(partition_);
    if (partition == nullptr)
        return Error{Errc::kNotFound, "the topic was deleted during the unclean seal"};
    if (pending_.count() > 0) return {};
    if (seal_last_segment(*partition) && discard_lost_segments(*partition) &&
        seal_outputs(*partition))
        return report(*partition);
    was_needed_ |= pending_.count() > 0;
    return {};
}

bool UncleanSealer::is_about_to_seal(const cluster::Topic& topic) const {
    const cluster::Segment& last = topic.last();
    if (last.state != cluster::SegmentState::kOpen) return false;
    const cluster::Node* const leader = context_.state.node(last.leader.node);
    return leader != nullptr && (!leader->serves() || leader->boot != last.leader.boot);
}

bool UncleanSealer::seal_last_segment(const cluster::Topic& topic) {
    const cluster::Segment& last = topic.last();
    if (last.state != cluster::SegmentState::kSealing) return !is_about_to_seal(topic);
    const StuckSeals stuck = context_.stuck_seals();
    const auto found = stuck.find({topic.id, last.number});
    if (found == stuck.end()) return false;  // The seal may still end without a loss.
    const auto& [key, kept] = *found;
    const auto is_live = [&](const cluster::ReplicaId& replica) {
        return cluster::is_live_copy(context_.state.data(), replica);
    };
    if (topic.is_companion()) {
        pending_.propose(context_, discard_last_segment(topic, context_.wall_ms()));
    } else if (std::ranges::all_of(kept.holders, is_live)) {
        pending_.propose(context_, cluster::UncleanSeal{.key = key,
                                                        .expect_epoch = last.epoch,
                                                        .content = kept.content,
                                                        .holders = kept.holders,
                                                        .reason = reason_,
                                                        .wall_ms = context_.wall_ms()});
    } else {
        // The longest replica was lost after it had responded, so the others are asked again.
        pending_.propose(context_, cluster::BeginSeal{key, last.epoch});
    }
    return false;
}

bool UncleanSealer::discard_lost_segments(const cluster::Topic& topic) {
    reached<"an unclean seal looks for lost segments">();
    for (const auto& [number, segment] : topic.segments) {
        if (!has_no_live_replica(context_.state, segment)) continue;
        needs_upgrade_ = context_.state.cluster_version() < cluster::kClusterVersion7;
        if (needs_upgrade_ || pending_.count() >= kCommandsPerStep) break;
        pending_.propose(context_, cluster::UncleanSeal{.key = {topic.id, number},
                                                        .expect_epoch = segment.epoch,
                                                        .reason = reason_,
                                                        .wall_ms = context_.wall_ms()});
    }
    return pending_.count() == 0;
}

bool UncleanSealer::seal_outputs(const cluster::Topic& partition) {
    const std::string prefix = fmt::format("{}{}@", cluster::kCompanionPrefix, partition.name);
    const auto& ids = context_.state.data().topic_ids;
    for (auto at = ids.lower_bound(prefix); at != ids.end() && at->first.starts_with(prefix);
         ++at) {
        const cluster::Topic& output = *context_.state.topic(at->second);
        if (output.id == partition.compacted.companion) {
            if (!seal_last_segment(output) || !discard_lost_segments(output)) return false;
        } else if (output.last().state != cluster::SegmentState::kOpen ||
                   is_about_to_seal(output)) {
            if (cluster::is_unused_output(context_.state, output))
                pending_.propose(context_, cluster::DeleteTopic{output.id, output.version});
        }
    }
    return pending_.count() == 0;
}

Result<std::string> UncleanSealer::report(const cluster::Topic& partition) const {
    std::vector<std::string> parts =
        describe_losses(context_.state, partition, was_needed_ ? started_at_ : 0);
    if (needs_upgrade_) {
        parts.push_back(fmt::format(
            "partition {} has sealed segments without a live replica, and discarding them requires "
            "cluster version 7; delete their records or the topic instead",
            partition.name));
        if (!was_needed_) return Error{Errc::kInvalidArgument, parts.back()};
    }
    if (parts.empty() && was_needed_)
        return fmt::format("partition {} was sealed, and no records were lost", partition.name);
    if (parts.empty())
        return Error{Errc::kInvalidArgument,
                     fmt::format("partition {} is not waiting for offline replicas, so it needs no "
                                 "unclean seal",
                                 partition.name)};
    std::string message = fmt::format("{}", fmt::join(parts, "; "));
    // The response to an earlier request may have been lost.
    if (!was_needed_) return fmt::format("the unclean seal is already complete: {}", message);
    log(LogLevel::kWarn, fmt::format("{}; the operator's reason: {}", message, reason_));
    return message;
}

}  // namespace walrus::member
