#include "walrus/cluster/member/joining/voter_changes.h"

#include <algorithm>
#include <vector>

#include "walrus/base/defect.h"
#include "walrus/cluster/metadata/coordinator_logs.h"

namespace walrus::member {
namespace {

constexpr std::uint64_t kProbeLifetimeMs = 2'000;

}  // namespace

bool is_current_controller(const raft::Raft& raft) {
    return raft.role() == raft::Role::kLeader &&
           raft.log().matches(raft.log().applied_index(), raft.term());
}

bool counts_for_quorum(const raft::Raft& raft, cluster::NodeId broker) {
    return raft.conf().is_voter(broker) || raft.conf_at(raft.log().commit_index()).is_voter(broker);
}

void VoterChanges::tick(const std::set<cluster::NodeId>& leaving, std::uint64_t now_ms) {
    if (!is_current_controller(raft_) || raft_.conf().joint()) return;
    drop_removed_learner();
    if (mutant_on(Defect::kVoterLeavesUnchecked) && !leaving.empty() &&
        *leaving.begin() != raft_.id() && raft_.conf().is_voter(*leaving.begin()))
        static_cast<void>(raft_.propose_conf_change(
            {.steps = {{raft::ConfChangeKind::kAddLearner, *leaving.begin()}}}));
    const auto step =
        selection_.next_step(raft_.conf(), raft_.promotable_learners(), leaving, now_ms);
    // A learner is not ready at every tick, so a missing step must not restart the wait.
    if (raft_.conf().voters.size() != 2) awaits_logs_since_ms_.reset();
    if (!step || (leaving.empty() && awaits_coordinator_logs(*step, now_ms))) return;
    if (!probe_ || probe_->term != raft_.term() || now_ms - probe_->started_ms >= kProbeLifetimeMs)
        probe_ = Probe{raft_.term(), raft_.heartbeat_round(), raft_.log().commit_index(), now_ms};
    if (!leaves_live_majority(*probe_, *step)) return;
    // Raft rejects the change while another one is in flight.  A later tick then repeats it.
    static_cast<void>(raft_.propose_conf_change({.steps = {*step}}));
    probe_.reset();
}

// Operators take three voters to mean that the cluster survives the loss of any broker, and cannot
// see the coordinator logs among their topics.  A log that gains no replica must not keep the
// metadata from surviving a failure, so the wait is limited.
bool VoterChanges::awaits_coordinator_logs(const raft::ConfChangeStep& step, std::uint64_t now_ms) {
    constexpr std::uint64_t kLongestWaitMs = 10'000;
    if (step.kind != raft::ConfChangeKind::kAddVoter || raft_.conf().voters.size() != 2 ||
        !cluster::has_unreplicated_coordinator_log(state_.data()))
        return false;
    awaits_logs_since_ms_ = awaits_logs_since_ms_.value_or(now_ms);
    return now_ms - *awaits_logs_since_ms_ < kLongestWaitMs;
}

void VoterChanges::drop_removed_learner() {
    for (const cluster::NodeId id : raft_.conf().learners) {
        const cluster::Node* const node = state_.node(id);
        if (node == nullptr || node->state != cluster::NodeState::kRemoved) continue;
        static_cast<void>(
            raft_.propose_conf_change({.steps = {{raft::ConfChangeKind::kRemove, id}}}));
        return;
    }
}

bool VoterChanges::has_responded(const Probe& probe, cluster::NodeId broker) const {
    if (broker == raft_.id()) return true;
    const cluster::Node* const node = state_.node(broker);
    const auto found = raft_.progress().find(broker);
    if (node == nullptr || found == raft_.progress().end()) return false;
    const raft::Progress& progress = found->second;
    return node->state != cluster::NodeState::kDown && progress.recent_active &&
           progress.read_round > probe.heartbeat_round && progress.match() >= probe.commit_index;
}

bool VoterChanges::leaves_live_majority(const Probe& probe,
                                        const raft::ConfChangeStep& step) const {
    std::vector<cluster::NodeId> voters = raft_.conf().voters;
    std::erase(voters, step.node);
    if (step.kind == raft::ConfChangeKind::kAddVoter) {
        if (!has_responded(probe, step.node)) return false;
        voters.push_back(step.node);
    }
    const auto live =
        std::ranges::count_if(voters, [&](cluster::NodeId id) { return has_responded(probe, id); });
    return 2 * live > std::ssize(voters);
}

}  // namespace walrus::member
