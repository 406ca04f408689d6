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
#include "walrus/cluster/metadata/topics/damage_list.h"
#include "walrus/cluster/segments/repair/missing_replicas.h"

namespace walrus::member {
namespace {

// Returns the offset up to which the object store can replace discarded replicas.
Offset uploaded_end_of(const cluster::ClusterState& state, const cluster::Topic& partition) {
    const cluster::RemoteLog* const log = state.data().remote_log(partition.id);
    if (log == nullptr) return {};
    const Offset end = log->unstable_transactions ? log->end() : log->stable_end();
    for (const auto& [base, extent] : log->extents)
        if (extent.base < end && !partition.is_remote(Offset{extent.end.value - 1}) &&
            cluster::is_listed_as_damaged(state.data(), partition.id, extent))
            return extent.base;
    return end;
}

// Describes discarded offsets.  Without `uploaded_end`, it is unknown which ones were uploaded.
std::string describe_offsets(Offset first, Offset end, std::optional<Offset> uploaded_end) {
    if (!uploaded_end)
        return fmt::format(
            "offsets {} to {} are readable only as far as they were uploaded to the object store",
            first.value, end.value - 1);
    const Offset lost = std::clamp(*uploaded_end, first, end);
    if (lost == first) return fmt::format("offsets {} to {} are lost", first.value, end.value - 1);
    std::string text =
        fmt::format("offsets {} to {} are kept in the object store", first.value, lost.value - 1);
    if (lost < end)
        text += fmt::format(", and any records at offsets {} to {} are lost", lost.value,
                            end.value - 1);
    return text;
}

Offset unstable_end_of(const cluster::ClusterState& state, const cluster::Topic& partition) {
    const cluster::RemoteLog* const log = state.data().remote_log(partition.id);
    return log == nullptr || log->unstable_transactions || log->stable_end() == log->end()
               ? Offset()
               : log->end();
}

// Adds the offsets that the segment has given up, if consumers could have read them.  `stored` is
// the partition or its compaction output.
void add_discarded(const cluster::Topic& partition, const cluster::Topic& stored,
                   const cluster::Segment& segment, DiscardedRanges& ranges) {
    const cluster::Compacted& compacted = partition.compacted;
    const Offset first =
        (stored.is_companion() ? compacted.base : Offset()) + segment.base.value + segment.length;
    const Offset end = first + segment.lost_records;
    const bool was_readable = stored.is_companion()
                                  ? stored.id == compacted.companion && first < compacted.end
                                  : end > std::max(partition.log_start_offset(), compacted.end);
    if (first < end && was_readable)
        ranges[{stored.id, segment.number}] = {segment.length, first, end};
}

// Describes the discarded records, the newest first.
std::vector<std::string> describe_losses(const cluster::Topic& partition,
                                         const DiscardedRanges& ranges,
                                         std::optional<Offset> uploaded_end) {
    constexpr std::size_t kListedSegments = 3;
    std::vector<std::string> losses;
    std::size_t lost_count = 0;  // These two count the segments that are not listed.
    std::size_t kept_count = 0;
    for (const auto& [key, range] : std::views::reverse(ranges)) {
        if (key.topic != partition.id) continue;
        if (losses.size() == kListedSegments) {
            ++(range.end <= uploaded_end.value_or(Offset()) ? kept_count : lost_count);
            continue;
        }
        losses.push_back(fmt::format("segment {} of partition {} was sealed with {} records; {}",
                                     key.segment, partition.name, range.kept_records,
                                     describe_offsets(range.first, range.end, uploaded_end)));
    }
    if (lost_count > 0)
        losses.push_back(
            fmt::format("{} earlier segments lost {} too (see `walrus-cli cluster segments`)",
                        lost_count, uploaded_end ? "records" : "their replicas"));
    if (kept_count > 0)
        losses.push_back(
            fmt::format("{} earlier segments are kept in the object store", kept_count));
    for (const auto& [key, range] : ranges)
        if (key.topic != partition.id)
            losses.push_back(fmt::format("the compacted records of partition {} at {}",
                                         partition.name,
                                         describe_offsets(range.first, range.end, uploaded_end)));
    return losses;
}

// Adds the unavailable offsets of a segment that consumers could read.  `stored` is the partition
// or its compaction output.  Without `uploaded_end`, the request leaves the segment alone.
void add_to_preview(const cluster::Topic& partition, const cluster::Topic& stored,
                    const cluster::Segment& segment, const cluster::StuckSeal& stuck,
                    std::optional<Offset> uploaded_end, SealPreview& preview) {
    const bool is_sealed = segment.state == cluster::SegmentState::kSealed;
    const bool is_compacted = stored.is_companion();
    if (is_compacted && !is_sealed) return;
    const Offset base = (is_compacted ? partition.compacted.base : Offset()) + segment.base.value;
    const Offset first = std::max({base + stuck.kept.content.length, partition.log_start_offset(),
                                   is_compacted ? Offset() : partition.compacted.end});
    const Offset end = base + (is_sealed ? segment.length : segment.max_records);
    const auto add = [&](Offset from, Offset to, RangeOutcome outcome) {
        preview.add(
            {segment.number, segment.number, is_compacted, from, to, stuck.awaited, outcome});
    };
    if (!uploaded_end) return add(first, end, RangeOutcome::kUntouched);
    add(first, std::min(*uploaded_end, end), RangeOutcome::kInObjectStore);
    add(std::max(first, *uploaded_end), end,
        is_sealed ? RangeOutcome::kLost : RangeOutcome::kLostIfWritten);
}

Error partition_deleted() {
    return {Errc::kNotFound, "the topic was deleted during the unclean seal"};
}

}  // namespace

cluster::UncleanSeal discard_last_segment(const cluster::Topic& output, std::uint64_t wall_ms) {
    return {.key = {output.id, output.last().number},
            .expect_epoch = output.last().epoch,
            .reason = "unsealed compaction output is never read",
            .wall_ms = wall_ms};
}

UncleanSealer::UncleanSealer(const OperationContext& context, const cluster::Topic& partition,
                             std::string reason,
                             std::optional<std::vector<cluster::NodeId>> brokers)
    : context_(context),
      partition_(partition.id),
      reason_(std::move(reason)),
      brokers_(std::move(brokers)),
      started_at_(context.state.applied_index()),
      uploaded_end_(uploaded_end_of(context.state, partition)),
      unstable_end_(unstable_end_of(context.state, partition)) {}

OperationStep UncleanSealer::step() {
    const cluster::Topic* const partition = context_.state.topic(partition_);
    if (partition == nullptr) return partition_deleted();
    const std::optional<Status> prepared = prepare(*partition);
    if (!prepared) return {};
    if (!*prepared) return prepared->error();
    if (discard_segments(*partition) && seal_outputs(*partition)) return report(*partition);
    was_needed_ |= pending_.count() > 0;
    return {};
}

OperationStep UncleanSealer::preview() {
    const cluster::Topic* const partition = context_.state.topic(partition_);
    if (partition == nullptr) return partition_deleted();
    const std::optional<Status> prepared = prepare(*partition);
    if (!prepared) return {};
    if (!*prepared) return prepared->error();
    return encode(make_preview(*partition));
}

// --- choosing what to discard ---

std::optional<Status> UncleanSealer::prepare(const cluster::Topic& partition) {
    if (pending_.count() > 0) return std::nullopt;
    stuck_ = context_.stuck_seals();
    if (is_sealing_cleanly(partition)) return std::nullopt;
    const cluster::Segment& last = partition.last();
    const cluster::StuckSeal stuck = last.state == cluster::SegmentState::kSealing
                                         ? stuck_.at({partition.id, last.number})
                                         : cluster::StuckSeal();
    if (!std::ranges::all_of(stuck.kept.holders, [&](const cluster::ReplicaId& replica) {
            return cluster::is_live_copy(context_.state.data(), replica);
        })) {
        // The longest replica was lost after it had responded, so the others are asked again.
        pending_.propose(context_, cluster::BeginSeal{{partition.id, last.number}, last.epoch});
        return std::nullopt;
    }
    if (!brokers_) return name_awaited_brokers(partition, stuck.awaited);
    if (are_named(stuck.awaited) ||
        std::ranges::find_first_of(stuck.awaited, *brokers_) == stuck.awaited.end())
        return Status();
    return Status(Error{
        Errc::kInvalidArgument,
        fmt::format("cannot seal partition {}: segment {} waits for brokers {}, and the request "
                    "names only some of them; start the others, or give them all up with `{}`",
                    partition.name, last.number, fmt::join(stuck.awaited, ", "),
                    unclean_seal_command(partition.name, stuck.awaited))});
}

// Of several brokers, some may only be stopped.  Their sealed segments need not be discarded to
// bring the partition back, so the operator has to name them.
Status UncleanSealer::name_awaited_brokers(const cluster::Topic& partition,
                                           const std::vector<cluster::NodeId>& awaited) {
    brokers_ = awaited;
    const auto is_history = [&](const PreviewRange& range) {
        return range.outcome == RangeOutcome::kLost;
    };
    if (awaited.size() <= 1 || std::ranges::none_of(make_preview(partition).ranges, is_history))
        return {};
    return Error{
        Errc::kInvalidArgument,
        fmt::format("cannot seal partition {}: it waits for brokers {}, which also have the only "
                    "replicas of sealed segments; start those that are only stopped, or name the "
                    "lost brokers, as in `{}`",
                    partition.name, fmt::join(awaited, ", "),
                    unclean_seal_command(partition.name, awaited))};
}

std::optional<cluster::StuckSeal> UncleanSealer::unavailable(
    const cluster::Topic& stored, const cluster::Segment& segment) const {
    if (const auto found = stuck_.find({stored.id, segment.number}); found != stuck_.end())
        return found->second;
    if (!has_no_live_replica(context_.state, segment)) return std::nullopt;
    return cluster::StuckSeal{.awaited = unavailable_brokers(context_.state, segment)};
}

bool UncleanSealer::are_named(const std::vector<cluster::NodeId>& brokers) const {
    return std::ranges::all_of(brokers, [&](cluster::NodeId id) {
        const cluster::Node* const broker = context_.state.node(id);
        return std::ranges::count(*brokers_, id) > 0 || broker == nullptr ||
               broker->state == cluster::NodeState::kRemoved;
    });
}

SealPreview UncleanSealer::make_preview(const cluster::Topic& partition) const {
    SealPreview preview{.brokers = *brokers_};
    const Offset uploaded_end = uploaded_end_of(context_.state, partition);
    for (const cluster::Topic* stored :
         {context_.state.topic(partition.compacted.companion), &partition}) {
        if (stored == nullptr) continue;
        for (const auto& [number, segment] : stored->segments)
            if (const auto stuck = unavailable(*stored, segment))
                add_to_preview(
                    partition, *stored, segment, *stuck,
                    are_named(stuck->awaited) ? std::optional(uploaded_end) : std::nullopt,
                    preview);
    }
    return preview;
}

// --- discarding ---

void UncleanSealer::discard(cluster::UncleanSeal command) {
    auto record = [&state = context_.state, id = partition_, key = command.key,
                   weak = std::weak_ptr(discarded_)] {
        const auto ranges = weak.lock();
        if (ranges == nullptr || state.topic(id) == nullptr) return;
        const cluster::Topic* const stored = state.topic(key.topic);
        if (stored != nullptr && stored->segment(key.segment) != nullptr)
            add_discarded(*state.topic(id), *stored, *stored->segment(key.segment), *ranges);
    };
    pending_.propose(context_, std::move(command), std::move(record));
}

bool UncleanSealer::is_about_to_seal(const cluster::Topic& topic) const {
    const cluster::Segment& last = topic.last();
    if (last.state != cluster::SegmentState::kOpen) return false;
    const cluster::Node* const leader = context_.state.node(last.leader.node);
    return leader != nullptr && (!leader->serves() || leader->boot != last.leader.boot);
}

bool UncleanSealer::is_sealing_cleanly(const cluster::Topic& topic) const {
    const cluster::Segment& last = topic.last();
    if (last.state != cluster::SegmentState::kSealing) return is_about_to_seal(topic);
    return !stuck_.contains({topic.id, last.number});
}

bool UncleanSealer::discard_segments(const cluster::Topic& stored) {
    if (is_sealing_cleanly(stored)) return false;
    reached<"an unclean seal looks for lost segments">();
    // The last segment comes first, because it keeps the partition offline.
    for (const auto& [number, segment] : std::views::reverse(stored.segments)) {
        const std::optional<cluster::StuckSeal> stuck = unavailable(stored, segment);
        if (!stuck) continue;
        const bool is_sealed = segment.state == cluster::SegmentState::kSealed;
        if (!is_sealed && stored.is_companion()) {
            pending_.propose(context_, discard_last_segment(stored, context_.wall_ms()));
            break;
        }
        if (!are_named(stuck->awaited)) continue;
        if (pending_.count() >= kCommandsPerStep) break;
        discard({.key = {stored.id, number},
                 .expect_epoch = segment.epoch,
                 .content = stuck->kept.content,
                 .holders = stuck->kept.holders,
                 .reason = reason_,
                 .wall_ms = context_.wall_ms()});
        if (!is_sealed) break;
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
            if (!discard_segments(output)) return false;
        } else if (output.last().state != cluster::SegmentState::kOpen ||
                   is_about_to_seal(output)) {
            if (cluster::is_unused_output(context_.state, output))
                pending_.propose(context_, cluster::DeleteTopic{output.id, output.version});
        }
    }
    return pending_.count() == 0;
}

// --- reporting ---

std::string UncleanSealer::describe_untouched(const cluster::Topic& partition) const {
    for (const PreviewRange& range : make_preview(partition).ranges)
        if (range.outcome == RangeOutcome::kUntouched)
            return fmt::format(
                "offsets {} to {} of partition {} were not given up, and wait for broker {}; to "
                "give them up, run `{}`",
                range.first.value, range.end.value - 1, partition.name,
                fmt::join(range.brokers, " or broker "),
                unclean_seal_command(partition.name, range.brokers));
    return "";
}

Result<std::string> UncleanSealer::report(const cluster::Topic& partition) const {
    std::optional<Offset> uploaded_end;
    if (was_needed_ || uploaded_end_ == Offset())
        uploaded_end = std::min(uploaded_end_, uploaded_end_of(context_.state, partition));
    DiscardedRanges ranges = *discarded_;
    for (const cluster::Topic* stored :
         {&partition, context_.state.topic(partition.compacted.companion)}) {
        if (stored == nullptr) continue;
        for (const auto& [number, segment] : stored->segments)
            if (!was_needed_ || segment.version > started_at_)
                add_discarded(partition, *stored, segment, ranges);
    }
    // The last segment is sealed first, so an interrupted request may have given up later offsets.
    const std::size_t own_count = ranges.size();
    const bool has_own_segment = own_count > 0 && ranges.begin()->first.topic == partition.id;
    for (auto at =
             partition.segments.upper_bound(has_own_segment ? ranges.begin()->first.segment : 0);
         at != partition.segments.end(); ++at)
        add_discarded(partition, partition, at->second, ranges);
    if (ranges.size() > own_count && uploaded_end_ != Offset()) uploaded_end.reset();
    std::vector<std::string> parts = describe_losses(partition, ranges, uploaded_end);
    // Only a restore can read unstable extents whose transactions the metadata lacks.
    if (std::ranges::any_of(ranges, [&](const auto& each) {
            return std::max(each.second.first, uploaded_end_) <
                   std::min(each.second.end, unstable_end_);
        }))
        parts.push_back(
            fmt::format("the latest checkpoints have some of the lost records, which followed an "
                        "open transaction; before they expire, run `walrus-cli topics restore {} "
                        "--as NEW --checkpoint ID` with a checkpoint from before this seal",
                        partition.name.substr(0, partition.name.find('/'))));
    if (!parts.empty() && context_.state.data().remote_log(partition.id) != nullptr &&
        !context_.state.note(cluster::kDamageNote).text.empty())
        parts.emplace_back(
            "some objects are missing or corrupt, so run `walrus-cli checkpoints verify`");
    if (parts.empty() && was_needed_)
        parts.push_back(
            fmt::format("partition {} was sealed, and no records were lost", partition.name));
    if (std::string untouched = describe_untouched(partition); !untouched.empty()) {
        if (!was_needed_)
            return Error{Errc::kInvalidArgument, "nothing was discarded: " + untouched};
        parts.push_back(std::move(untouched));
    }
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
