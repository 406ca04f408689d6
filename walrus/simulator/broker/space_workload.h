// SpaceWorkload: fills small disks with one topic, and finally deletes that topic.
#pragma once

#include <deque>

#include "walrus/simulator/broker/client_connection.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// In half of the runs, it writes until the brokers reject it.  In the others, it stops before the
// first fault, when a disk is nearly full.  Background copies must never use the reserve.
class SpaceWorkload final : public Workload {
public:
    static void configure(BrokerSettings& settings, SimContext& context);

    explicit SpaceWorkload(BrokerCluster& cluster);

    std::string finish() override;

private:
    // What repair had copied to a broker when its disk last had enough space.
    struct Copies {
        std::uint64_t incarnation = 0;
        std::uint64_t bytes = 0;
    };

    void write(std::int32_t partition);
    // Checks that background copies have not filled a disk, and schedules the next check.
    void watch_disks();
    // Returns how full the fullest disk is.
    std::uint64_t used_percent();

    BrokerCluster& cluster_;
    SimContext& context_;
    const bool overfills_ = context_.one_in(2);
    std::deque<ClientConnection> leaders_;
    ClientConnection any_broker_{cluster_, AnyBroker()};
    std::map<NodeId, Copies> copies_;
    bool is_writing_ = true;
    bool is_deleting_ = false;
    bool is_deleted_ = false;
};

}  // namespace walrus::broker_sim
