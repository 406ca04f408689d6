#include "walrus/cluster/member/voter_selection.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <vector>

#include "walrus/cluster/metadata/racks.h"

namespace walrus::member {

bool VoterSelection::has_state(cluster::NodeId id, cluster::NodeState state) const {
    const cluster::Node* const node = state_.node(id);
    return node != nullptr && node->state == state;
}

bool VoterSelection::is_gone(cluster::NodeId id, std::uint64_t now_ms) {
    if (!has_state(id, cluster::NodeState::kDown)) return false;
    Outage& outage = outages_[id];
    if (outage.version != state_.node(id)->version) outage = {state_.node(id)->version, now_ms};
    return now_ms - outage.since_ms >= kReplaceAfterMs;
}

// If two of three racks have a single broker, only three voters survive the loss of the third rack.
std::size_t VoterSelection::wanted_voters() const {
    std::map<std::string_view, std::size_t> brokers;
    for (const auto& [id, node] : state_.data().nodes)
        if (node.state != cluster::NodeState::kRemoved) ++brokers[rack_of(state_.data(), id)];
    const auto single =
        std::ranges::count_if(brokers, [](const auto& rack) { return rack.second == 1; });
    return brokers.size() == 3 && single >= 2 ? 3 : kVoters;
}

std::optional<raft::ConfChangeStep> VoterSelection::next_step(
    const raft::ConfState& conf, std::span<const cluster::NodeId> ready,
    const std::set<cluster::NodeId>& leaving, std::uint64_t now_ms) {
    using cluster::NodeId;
    using cluster::NodeState;
    using enum raft::ConfChangeKind;
    const std::vector<NodeId>& voters = conf.voters;
    // One of two voters would take the quorum with it when it stops.
    const bool has_spare = voters.size() == 2 && std::ranges::any_of(voters, [&](NodeId id) {
                               return has_state(id, NodeState::kLive);
                           });
    const auto is_leaving = [&](NodeId id) {
        return leaving.contains(id) || has_state(id, NodeState::kRemoved) ||
               (has_spare && has_state(id, NodeState::kDraining));
    };
    if (ready.empty() && voters.size() <= 3 && std::ranges::none_of(voters, is_leaving))
        return std::nullopt;
    const std::size_t wanted = wanted_voters();
    std::map<std::string_view, std::size_t> by_rack;
    const auto voters_in_rack = [&](NodeId id) -> std::size_t& {
        return by_rack[rack_of(state_.data(), id)];
    };
    for (const NodeId id : voters)
        voters_in_rack(id) += is_leaving(id) || is_gone(id, now_ms) ? 0 : 1;
    const NodeId worst = std::ranges::max(voters, {}, [&](NodeId id) {
        return std::tuple(is_leaving(id), id != self_, is_gone(id, now_ms),
                          has_state(id, NodeState::kDown) || has_state(id, NodeState::kRemoved),
                          voters_in_rack(id), id);
    });
    if (voters.size() > wanted) return raft::ConfChangeStep{kAddLearner, worst};

    const auto may_vote = [&](NodeId id) {
        return has_state(id, NodeState::kLive) && !is_leaving(id);
    };
    std::vector<NodeId> candidates;
    std::ranges::copy_if(ready, std::back_inserter(candidates), may_vote);
    if (candidates.empty()) {
        // A running voter stays until the learner that will replace it has caught up.
        const bool awaits_learner =
            has_state(worst, NodeState::kDraining) && std::ranges::any_of(conf.learners, may_vote);
        if (!is_leaving(worst) || awaits_learner) return std::nullopt;
        return raft::ConfChangeStep{kAddLearner, worst};
    }
    const NodeId best = std::ranges::min(
        candidates, {}, [&](NodeId id) { return std::tuple(voters_in_rack(id), id); });
    const bool is_better = is_leaving(worst) || is_gone(worst, now_ms) ||
                           voters_in_rack(best) + 1 < voters_in_rack(worst);
    if (voters.size() < wanted || is_better) return raft::ConfChangeStep{kAddVoter, best};
    return std::nullopt;
}

}  // namespace walrus::member
