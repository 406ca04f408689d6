// ExpiryWorkload: clients that pause for about as long as the broker retains their state.
#pragma once

#include <memory>
#include <vector>

#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// Each client owns one committed offset, producer id or transactional id.  At the end, all clients
// fall silent, and everything that they own must expire.
class ExpiryWorkload final : public Workload {
public:
    class Client;

    // Sets the retentions that this workload expects.
    static void configure(BrokerSettings& settings);

    explicit ExpiryWorkload(BrokerCluster& cluster);
    ~ExpiryWorkload() override;

    std::string finish() override;

private:
    // Checks every client's state, and schedules the next check.
    void check_all();

    SimContext& context_;
    std::vector<std::unique_ptr<Client>> clients_;
};

}  // namespace walrus::broker_sim
