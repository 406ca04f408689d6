// GroupWorkload: a classic group and a KIP-848 group whose members come and go.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "walrus/simulator/broker/group_member.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

class GroupWorkload final : public Workload {
public:
    explicit GroupWorkload(BrokerCluster& cluster);

    std::string finish() override;

private:
    struct CheckedGroup {
        GroupChecker checker;
        std::vector<std::unique_ptr<GroupMember>> members = {};
    };

    // Returns true if all members are settled in one generation, and own each partition once.
    static bool has_converged(const CheckedGroup& group);

    std::deque<CheckedGroup> groups_;
};

}  // namespace walrus::broker_sim
