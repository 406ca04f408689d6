// ReportWorkload: writes, commits and alters one topic, and asks every broker for its lag and its
// configs.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "walrus/simulator/broker/checked_partition.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

class ReportWorkload final : public Workload {
public:
    explicit ReportWorkload(BrokerCluster& cluster);

    // Requires the exact lag and configs from every broker.
    std::string finish() override;

private:
    // The values that requests have given one config.  An empty value deletes the override.
    struct ConfigHistory {
        std::string accepted;                  // The value of the latest accepted request.
        std::set<std::string> undecided = {};  // These requests can take effect at any time.
        std::set<std::string> seen = {""};  // A broker with old metadata may report any of these.
    };

    // Starts one action, and schedules the next call.
    void step();
    void commit();
    void alter();
    // Compares the broker's report of the group with the records and the commits.
    void check_lag(BrokerHost& host);
    void compare_lag(NodeId broker, const std::string& page, std::uint64_t known_end);
    // Compares the broker's overrides with the requests.  Returns false if they are out of date.
    bool check_configs(BrokerHost& host);
    // Returns what keeps the reported min.insync.replicas from being in force, or "".
    std::string check_quorum(BrokerHost& host);

    BrokerCluster& cluster_;
    SimContext& context_;
    ClientConnection coordinator_{cluster_};
    ClientConnection any_broker_{cluster_, AnyBroker()};
    std::uint64_t written_ = 0;  // The number of records that the producer has been given.
    std::optional<CheckedPartition> partition_;
    std::set<std::uint64_t> commits_;  // All offsets that were sent.
    std::map<std::string, ConfigHistory> configs_;
    std::set<NodeId> exact_brokers_;  // They have reported the final lag.
    std::size_t in_flight_ = 0;
    bool is_altering_ = false;
    bool is_stopped_ = false;
};

}  // namespace walrus::broker_sim
