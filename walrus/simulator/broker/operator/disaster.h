// Disaster: destroys a cluster that is at rest, and brings its records back as the manual says.
#pragma once

#include <deque>

#include "walrus/simulator/broker/checked_partition.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

class Disaster final : public Workload {
public:
    // Recovers one broker, or restores the newest checkpoint on a new machine.  Without a bucket,
    // it does nothing unless a broker has all replicas.  The newest checkpoint must have all
    // records.
    explicit Disaster(BrokerCluster& cluster);

    // Waits until every checked partition has been read to its former end.
    std::string finish() override;

private:
    // Runs `walrus-cli cluster recover` on the disks of a stopped broker.
    static Status recover(BrokerHost& survivor);

    BrokerCluster& cluster_;
    std::deque<PartitionReader> readers_;  // It has one for each checked partition.
};

}  // namespace walrus::broker_sim
