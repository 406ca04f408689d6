#include "walrus/cluster/member/voter_selection.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "walrus/cluster/metadata/racks.h"

namespace walrus::member {

bool VoterSelection::has_state(cluster::NodeId id, cluster::NodeState state) const {
    const cluster::Node* const node = state_.node(id);
    return node != nullptr && node->state == state;
}

bool VoterSelection::is_gone(cluster::NodeId id, std::uint64_t now_ms) {
    if (!has_state(id, cluster::NodeState::kDown))
        return has_state(id, cluster::NodeState::kRemoved);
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
    std::span<const cluster::NodeId> voters, std::span<const cluster::NodeId> ready,
    std::uint64_t now_ms) {
    using cluster::NodeId;
    using cluster::NodeState;
    using enum raft::ConfChangeKind;
    if (ready.empty() && voters.size() <= 3) return std::nullopt;
    // A controller of an earlier release promotes every learner, and would undo a demotion.
    const std::size_t wanted =
        state_.cluster_version() < cluster::kClusterVersion4 ? SIZE_MAX : wanted_voters();
    std::map<std::string_view, std::size_t> by_rack;
    const auto voters_in_rack = [&](NodeId id) -> std::size_t& {
        return by_rack[rack_of(state_.data(), id)];
    };
    for (const NodeId id : voters) voters_in_rack(id) += is_gone(id, now_ms) ? 0 : 1;
    const NodeId worst = std::ranges::max(voters, {}, [&](NodeId id) {
        return std::tuple(id != self_, is_gone(id, now_ms), has_state(id, NodeState::kDown),
                          voters_in_rack(id), id);
    });
    if (voters.size() > wanted) return raft::ConfChangeStep{kAddLearner, worst};

    std::vector<NodeId> candidates(ready.begin(), ready.end());
    std::erase_if(candidates, [&](NodeId id) { return has_state(id, NodeState::kRemoved); });
    if (candidates.empty()) return std::nullopt;
    const NodeId best = std::ranges::min(candidates, {}, [&](NodeId id) {
        return std::tuple(!has_state(id, NodeState::kLive), voters_in_rack(id), id);
    });
    const bool is_better =
        has_state(best, NodeState::kLive) &&
        (is_gone(worst, now_ms) || voters_in_rack(best) + 1 < voters_in_rack(worst));
    if (voters.size() < wanted || is_better) return raft::ConfChangeStep{kAddVoter, best};
    return std::nullopt;
}

}  // namespace walrus::member
