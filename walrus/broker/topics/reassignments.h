// Starts, cancels and completes partition reassignments (cluster/metadata/reassignment.h).
#pragma once

#include <set>
#include <vector>

#include "walrus/broker/core.h"

namespace walrus::broker {

// Returns `config` with this assignment, the matching replication factor and no reassignment.  An
// empty list selects automatic placement.  kInvalidArgument: a broker is unknown or named twice.
Result<cluster::TopicConfig> assigned_to(const Core& core, cluster::TopicConfig config,
                                         const std::vector<BrokerId>& nodes);
// Returns the config that starts a reassignment, or changes the target of the running one.
Result<cluster::TopicConfig> with_target(const Core& core, const cluster::Topic& partition,
                                         const std::vector<BrokerId>& nodes);
// Returns the config that cancels the reassignment.  kInvalidArgument: none is running.
Result<cluster::TopicConfig> without_target(const cluster::Topic& partition);

// On the controller, completes a reassignment once its target brokers have the whole partition, and
// forgets a cancelled one once its replicas are removed.  It also ends assignments and
// reassignments that name a removed broker.  It runs on the main loop.
class ReassignmentMonitor {
public:
    explicit ReassignmentMonitor(Core& core) : core_(core) {}

    // Must be called for every new or changed partition.
    void update(const cluster::Topic& partition);

private:
    // Checks a bounded number of segments, and schedules the next check.
    void check_some();

    Core& core_;
    std::set<cluster::TopicId> partitions_;  // A check is scheduled unless this is empty.
    std::set<cluster::TopicId> proposed_;
    cluster::TopicId next_ = 0;
};

}  // namespace walrus::broker
