// VoterSelection: which brokers vote in the metadata's Raft group.
//
// Each further voter makes every commit wait for more brokers, so at most five vote.  They are
// spread over the racks.  The other brokers are learners, and replace voters that are removed or
// stay down.  A replacement is promoted before the old voter is demoted.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/raft/confchange.h"

namespace walrus::member {

// Used by the controller, on the event loop.  `state` must outlive it.
class VoterSelection {
public:
    static constexpr std::size_t kVoters = 5;
    static constexpr std::uint64_t kReplaceAfterMs = 300'000;

    VoterSelection(const cluster::ClusterState& state, cluster::NodeId self)
        : state_(state), self_(self) {}

    // Returns the next promotion or demotion, if one is needed.  `ready` lists the learners that
    // have caught up.  `leaving` lists the brokers that are about to be removed.  This broker is
    // demoted only if it is leaving.  The caller checks that the step leaves a live majority.
    std::optional<raft::ConfChangeStep> next_step(const raft::ConfState& conf,
                                                  std::span<const cluster::NodeId> ready,
                                                  const std::set<cluster::NodeId>& leaving,
                                                  std::uint64_t now_ms);

private:
    struct Outage {
        cluster::Index version = 0;  // Of the broker's entry, which tells outages apart.
        std::uint64_t since_ms = 0;
    };

    std::size_t wanted_voters() const;
    bool has_state(cluster::NodeId id, cluster::NodeState state) const;
    // Returns true if the broker has been down for kReplaceAfterMs.
    bool is_gone(cluster::NodeId id, std::uint64_t now_ms);

    const cluster::ClusterState& state_;
    const cluster::NodeId self_;
    std::map<cluster::NodeId, Outage> outages_;
};

}  // namespace walrus::member
