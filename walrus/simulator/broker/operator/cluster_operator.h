// ClusterOperator: changes the brokers of the cluster and the placement of partitions at random.
#pragma once

#include <deque>
#include <set>

#include "walrus/simulator/broker/client_connection.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// The operator does not ask whether an operation is safe.  The brokers must refuse it if it is not.
class ClusterOperator final : public Workload {
public:
    // Works for `duration_ms`.
    ClusterOperator(BrokerCluster& cluster, std::uint64_t duration_ms);

    // Replaces the lost broker, undrains the others, and releases the cluster version.
    std::string finish() override;

private:
    // Starts one or two operations, and schedules the next call.
    void step();
    // Each of these starts one operation.
    void reassign();
    void tune();
    void maintain();
    void add_broker();
    void remove_broker();
    // Adds a broker, and decommissions a live one as soon as the new one has joined.
    void replace_broker();
    // Destroys a broker together with its disks.
    void lose_broker();

    // Starts a new broker until it has joined, and then decommissions `replaced`.
    void join(BrokerHost& host, NodeId replaced = cluster::kNobody);
    // Repeats the request until it is accepted or refused, as walrus-cli does.
    void decommission(NodeId broker);
    void call(std::string_view verb, NodeId broker = cluster::kNobody);
    template <class Request>
    void send(const Request& request);
    // Checks that a majority of the voters can still run.
    void check_quorum();

    BrokerCluster& cluster_;
    SimContext& context_;
    const std::uint64_t end_ms_;
    std::vector<void (ClusterOperator::*)()> operations_;
    std::deque<ClientConnection> connections_;
    std::size_t in_flight_ = 0;
    std::set<NodeId> leaving_;
    bool has_decommissioned_ = false;
};

}  // namespace walrus::broker_sim
