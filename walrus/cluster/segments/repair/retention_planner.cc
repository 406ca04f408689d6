#include "walrus/cluster/segments/repair/retention_planner.h"

#include <utility>

#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/cluster/metadata/topics/pin.h"
#include "walrus/cluster/metadata/topics/topic_lookup.h"

namespace walrus::cluster {
namespace {

constexpr std::size_t kRetentionChecksPerTick = 4'000;
// A proposal that has not been applied by then is left to the next pass.
constexpr std::uint64_t kDropTimeoutTicks = 20;

// No reader needs the segments before this offset, so they are dropped whatever the config says.
Offset first_needed_offset(const Topic& partition) {
    return std::max(partition.log_start_offset(), partition.compacted.end);
}

// Returns true if the segments before `first_kept` are deleted for clients, and only a checkpoint
// keeps them.
bool waits_for_pin(const ClusterData& data, const Topic& partition, SegmentNumber first_kept) {
    return partition.deferring_pin != 0 && partition.deferring_pin == pin_of(data, partition) &&
           partition.deferred_trim >= partition.segments.lower_bound(first_kept)->second.base &&
           partition.first().end() > std::max(partition.retained_start(), partition.compacted.end);
}

}  // namespace

void RetentionPlanner::reset() {
    next_.reset();
    scan_ = {};
    proposed_.clear();
    with_empty_segments_.clear();
}

void RetentionPlanner::start_pass() {
    if (next_) return;
    next_ = 0;
    empty_in_pass_ = std::exchange(with_empty_segments_, {});
}

void RetentionPlanner::tick(std::uint64_t wall_ms, Output& out) {
    ++ticks_;
    wall_ms_ = wall_ms;
    budget_ = kRetentionChecksPerTick;
    std::erase_if(proposed_, [&](const auto& entry) {
        return ticks_ - entry.second.tick >= kDropTimeoutTicks;
    });
    resume_pass(out);
}

void RetentionPlanner::resume_pass(Output& out) {
    if (!next_) return;
    const auto& partitions = state_.data().topics;
    for (auto at = partitions.lower_bound(*next_); at != partitions.end(); ++at) {
        const Topic& partition = at->second;
        next_ = partition.id;
        if (proposed_.size() >= kMaxProposals) return;
        if (proposed_.contains(partition.id)) continue;
        const auto first_kept =
            scan_.advance(partition, wall_ms_, budget_,
                          partition.config.retention.reclaim_read
                              ? slowest_logged_position(state_.data(), partition)
                              : std::nullopt);
        if (!first_kept) return;
        if (waits_for_pin(state_.data(), partition, *first_kept)) continue;
        const bool has_empty = empty_in_pass_.erase(partition.id) > 0;
        if (has_empty || (*first_kept > partition.first().number &&
                          (partition.first().end() <= first_needed_offset(partition) ||
                           may_clean_up(state_.data(), partition))))
            propose(partition, *first_kept, scan_.read_end(), out);
    }
    next_.reset();
}

void RetentionPlanner::propose(const Topic& partition, SegmentNumber goal, Offset read_end,
                               Output& out) {
    const Offset needed = first_needed_offset(partition);
    const bool may_expire = may_clean_up(state_.data(), partition);
    auto kept = partition.segments.begin();
    for (std::size_t i = 0; i < kMaxSegmentsPerProposal && kept->first < goal; ++i) {
        if (may_expire || kept->second.end() <= needed)
            ++kept;
        else
            goal = kept->first;
    }
    proposed_[partition.id] = {goal, kept->first, partition.version, ticks_, read_end};
    const bool expires = kept != partition.segments.begin() && kept->second.base > needed;
    DropSegments drop{partition.id, kept->first, expires ? partition.version : 0};
    if (expires && state_.has(Feature::kReadCondition))
        drop.read_end = std::min(read_end, kept->second.base);
    out.proposals.emplace_back(drop);
}

void RetentionPlanner::update(TopicId id, Output& out) {
    const auto found = proposed_.find(id);
    if (found == proposed_.end()) return;
    const Drop drop = found->second;
    const Topic* partition = state_.topic(id);
    const bool is_deferred =
        partition != nullptr && waits_for_pin(state_.data(), *partition, drop.proposed);
    if (partition != nullptr && !is_deferred && partition->first().number < drop.proposed) return;
    proposed_.erase(found);
    if (partition != nullptr && !is_deferred && partition->version == drop.config_version &&
        partition->first().number < drop.goal)
        return propose(*partition, drop.goal, drop.read_end, out);
    resume_pass(out);
}

}  // namespace walrus::cluster
