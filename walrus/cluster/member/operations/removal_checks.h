// The conditions for draining and decommissioning a broker.  Each check fails with kInvalidArgument
// and a message that names the remedy.
#pragma once

#include <set>
#include <string>

#include "walrus/cluster/member/operations/operation_context.h"

namespace walrus::member {

// The partition that needs the most brokers to accept writes, among those that were added.
struct BrokerDemand {
    std::uint32_t brokers = 0;
    std::string partition = {};

    void add(const cluster::Topic& topic);
};

// Checks that enough brokers are live without `broker` and without those in `leaving`.
Status check_remaining_brokers(const cluster::ClusterState& state, cluster::NodeId broker,
                               const std::set<cluster::NodeId>& leaving,
                               const BrokerDemand& demand);
// Checks that a majority of the voters can be live without `broker` and without those in `leaving`.
// This only rejects a hopeless request early.  VoterChanges checks each change when it proposes it.
Status check_remaining_voters(const cluster::ClusterState& state, const raft::ConfState& conf,
                              cluster::NodeId broker, const std::set<cluster::NodeId>& leaving);
// Checks that the broker's replica of the segment can be given up without a loss of records.
// `is_stuck` says that the segment's seal waits for offline replicas.
Status check_replica_can_move(const cluster::ClusterState& state, cluster::NodeId broker,
                              const cluster::Topic& topic, const cluster::Segment& segment,
                              bool is_stuck);

}  // namespace walrus::member
