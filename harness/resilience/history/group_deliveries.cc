#include "harness/resilience/history/group_deliveries.h"

#include <algorithm>
#include <limits>
#include <tuple>

namespace walrus::harness {

GroupDeliveries::GroupDeliveries(const History& history) : figures_(history.header.groups) {
    for (const AssignmentOp& assignment : history.assignments) {
        ++figures_[assignment.group].assignments;
    }
    // The key is the group, the member, its assignment and the partition.
    std::map<std::tuple<std::uint32_t, std::uint32_t, std::uint32_t, std::uint32_t>, std::uint64_t>
        next_offsets;
    for (const PollOp& poll : history.polls) {
        if (!poll.group) continue;
        if (!poll.runs.empty()) {
            const auto [position, is_first] = next_offsets.try_emplace(
                {*poll.group, poll.consumer, poll.assignment, poll.topic}, 0);
            if (is_first && delivered_.contains({*poll.group, poll.topic})) {
                ++figures_[*poll.group].handovers;
            }
            for (const RecordRun& run : poll.runs) {
                if (run.offset < position->second) rewinds_.push_back({&poll, run.offset});
                position->second = run.offset + run.count;
                for (std::uint64_t i = 0; i < run.count; ++i) deliver(poll, run.offset + i);
            }
        }
        for (const std::uint64_t offset : poll.damaged) deliver(poll, offset);
        for (const std::uint64_t offset : poll.foreign) deliver(poll, offset);
    }
}

void GroupDeliveries::deliver(const PollOp& poll, std::uint64_t offset) {
    const auto [found, is_new] = delivered_[{*poll.group, poll.topic}].try_emplace(
        offset, Delivery{poll.begin_ns, poll.end_ns});
    GroupFigures& figures = figures_[*poll.group];
    ++(is_new ? figures.received : figures.redelivered);
    found->second.begin_ns = std::min(found->second.begin_ns, poll.begin_ns);
    found->second.end_ns = std::min(found->second.end_ns, poll.end_ns);
}

GroupDeliveries::Missed GroupDeliveries::missed(std::uint32_t group, std::uint32_t partition,
                                                const std::vector<std::uint64_t>& offsets) const {
    const auto found = delivered_.find({group, partition});
    if (found == delivered_.end()) return {.unseen = offsets};
    const std::map<std::uint64_t, Delivery>& delivered = found->second;
    constexpr std::uint64_t kNoTime = std::numeric_limits<std::uint64_t>::max();
    Missed missed;
    auto later = delivered.rbegin();
    std::uint64_t later_ns = kNoTime;  // When the group first had a record after this one.
    for (auto offset = offsets.rbegin(); offset != offsets.rend(); ++offset) {
        for (; later != delivered.rend() && later->first > *offset; ++later) {
            later_ns = std::min(later_ns, later->second.end_ns);
        }
        const bool received = later != delivered.rend() && later->first == *offset;
        // Polls of two members can overlap, so a record counts as late only if its poll began
        // after the other poll had ended.
        if (received && later->second.begin_ns <= later_ns) continue;
        (later_ns == kNoTime ? missed.unseen : missed.skipped).push_back(*offset);
    }
    std::ranges::reverse(missed.skipped);
    std::ranges::reverse(missed.unseen);
    return missed;
}

}  // namespace walrus::harness
