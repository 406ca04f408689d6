// DiskOperator: replaces the second disks of the brokers, one after another.
#pragma once

#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// The operator destroys a disk at the first moment at which may-stop allows that, and goes on to
// the next broker as soon as the previous one is ready.  It never waits for a repair by itself.
class DiskOperator final : public Workload {
public:
    // Works for `duration_ms`.  It does nothing unless the cluster must survive losing a disk.
    DiskOperator(BrokerCluster& cluster, std::uint64_t duration_ms);

    std::string finish() override;

private:
    // Asks a random broker whether `target` may stop, until it may.
    void ask(BrokerHost& target);
    // Starts the broker with its new disk, and continues when it is ready.
    void bring_back(BrokerHost& target);

    BrokerCluster& cluster_;
    SimContext& context_;
    const std::uint64_t end_ms_;
    bool is_replacing_ = false;
};

}  // namespace walrus::broker_sim
