// VoterChanges: proposes every promotion, demotion and removal in the metadata's Raft group.
//
// A configuration takes effect when it is appended, so one without a live majority cannot be
// undone.  The metadata learns of a failure only after a timeout.  A change of voters is therefore
// proposed only when a majority of the new voters has responded to a heartbeat that was sent after
// the change became necessary, and has stored the entries that were committed by then.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "walrus/cluster/member/voter_selection.h"
#include "walrus/raft/raft.h"

namespace walrus::member {

// Returns true if this broker leads, and has applied all commands of earlier controllers.
bool is_current_controller(const raft::Raft& raft);
// Returns true until a configuration in which the broker does not vote is committed.
bool counts_for_quorum(const raft::Raft& raft, cluster::NodeId broker);

// Used on the main loop.  `state` and `raft` must outlive it.
class VoterChanges {
public:
    VoterChanges(const cluster::ClusterState& state, raft::Raft& raft)
        : state_(state), raft_(raft), selection_(state, raft.id()) {}

    // On the controller, proposes the next change if it is safe.  The brokers in `leaving` are
    // about to be removed, and must become learners.
    void tick(const std::set<cluster::NodeId>& leaving, std::uint64_t now_ms);

private:
    // The moment from which responses count.
    struct Probe {
        raft::Term term = 0;
        std::uint64_t heartbeat_round = 0;
        raft::Index commit_index = 0;
        std::uint64_t started_ms = 0;
    };

    // Takes one removed broker that no longer votes out of the configuration.
    void drop_removed_learner();
    // Returns true while a promotion waits for the coordinator logs to gain replicas.
    bool awaits_coordinator_logs(const raft::ConfChangeStep& step, std::uint64_t now_ms);
    bool has_responded(const Probe& probe, cluster::NodeId broker) const;
    bool leaves_live_majority(const Probe& probe, const raft::ConfChangeStep& step) const;

    const cluster::ClusterState& state_;
    raft::Raft& raft_;
    VoterSelection selection_;
    std::optional<Probe> probe_;
    std::optional<std::uint64_t> awaits_logs_since_ms_;
};

}  // namespace walrus::member
