#include "harness/resilience/availability/leader_timeline.h"

#include <algorithm>
#include <iterator>

namespace walrus::harness {

LeaderTimeline::LeaderTimeline(const History& history) : states_(history.header.topics) {
    for (const LeaderSample& sample : history.leaders) {
        // Several threads write samples, so their times can be slightly out of order.
        last_sample_ns_ = std::max(last_sample_ns_, sample.at_ns);
        nodes_[sample.view.broker] = sample.node;
        for (std::uint32_t partition = 0; partition < states_.size(); ++partition) {
            const PartitionLeader& seen = sample.view.partitions[partition];
            State state = at(partition, last_sample_ns_);
            if (seen.version <= state.known.version) continue;
            if (seen.leader >= 0 && state.known.leader >= 0 && seen.leader != state.known.leader) {
                ++state.changes;
                change_times_.push_back(last_sample_ns_);
            }
            state.known = {seen.leader >= 0 ? seen.leader : state.known.leader, seen.version};
            states_[partition][last_sample_ns_] = state;
        }
    }
}

bool LeaderTimeline::covers(TimeSpan window) const {
    for (std::uint32_t partition = 0; partition < states_.size(); ++partition) {
        if (!leader_at(partition, window.begin_ns)) return false;
    }
    return last_sample_ns_ >= window.end_ns;
}

LeaderTimeline::State LeaderTimeline::at(std::uint32_t partition, std::uint64_t at_ns) const {
    const auto later = states_[partition].upper_bound(at_ns);
    return later == states_[partition].begin() ? State{} : std::prev(later)->second;
}

std::optional<std::uint32_t> LeaderTimeline::leader_at(std::uint32_t partition,
                                                       std::uint64_t at_ns) const {
    const auto node = nodes_.find(at(partition, at_ns).known.leader);
    return node == nodes_.end() ? std::nullopt : std::optional(node->second);
}

}  // namespace walrus::harness
