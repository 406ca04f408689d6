// PendingAudit: discards the pending offsets of transactions that their coordinator has lost.
//
// Every other transaction ends its offsets with a marker.  A recovery or an unclean seal can lose a
// transaction or its marker, and the group's offsets would then stay unstable for ever.
#pragma once

#include <set>
#include <string>
#include <tuple>

#include "walrus/broker/core.h"
#include "walrus/broker/groups/logs/group_entries.h"

namespace walrus::broker {

// Used on the main loop.  `core` must outlive it.
class PendingAudit {
public:
    explicit PendingAudit(MainCore& core) : core_(core) {}

    // Asks the transaction's coordinator in a few seconds, if the group still has its offsets then.
    void notice(std::string group, const TransactionSerial& transaction);

private:
    using Suspect = std::tuple<std::string, cluster::ProducerId, std::uint64_t>;

    void check(const Suspect& suspect);

    MainCore& core_;
    std::set<Suspect> suspects_;
};

}  // namespace walrus::broker
