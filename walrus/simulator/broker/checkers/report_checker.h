// ReportChecker: compares the admin pages of every broker with the disks and with what clients did.
#pragma once

#include <map>
#include <string>

#include "walrus/simulator/broker/broker_cluster.h"

namespace walrus::broker_sim {

// A broker may report nothing, but what it reports must be true.  The checks end with the present
// generation of clients.
class ReportChecker {
public:
    explicit ReportChecker(BrokerCluster& cluster);

    // Checks every broker of a cluster at rest once more.  Returns what it waits for, or "".
    std::string finish();

private:
    // Checks the brokers that have just become ready, and now and then another one.
    void step();
    // Checks the broker's under-replicated count, and reads the replicas that it reports as its
    // own from its disks.
    void check_replicas(BrokerHost& host, std::size_t max_reads);
    // Does that on the broker's main loop.
    void compare_counts(BrokerHost& host, std::size_t max_reads);
    // Reads the last record of a sealed segment that the broker's metadata counts as complete.
    void read_replica(BrokerHost& host, cluster::SegmentKey key);
    // Checks that the broker's end offsets include all acknowledged records.
    void check_ends(BrokerHost& host);

    BrokerCluster& cluster_;
    SimContext& context_;
    const std::uint32_t generation_;
    std::map<NodeId, std::uint64_t> checked_runs_;  // The incarnation that was last found ready.
    std::size_t in_flight_ = 0;                     // The checks of finish() that have not ended.
    bool is_finishing_ = false;
};

}  // namespace walrus::broker_sim
