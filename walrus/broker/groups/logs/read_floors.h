// ReadFloors: keeps walrus.reclaim.read from deleting records that a group in a coordinator log has
// not read.
//
// The metadata has one cluster::ReadFloor for each such partition.  The controller raises it in two
// steps, and asks all logs before each.  A coordinator lowers it before it acknowledges a lower
// offset.  Floors are bases of segments, so they seldom change.  See walrus/spec/coordinators.md.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/groups/logs/group_entries.h"

namespace walrus::broker {

// Used on the main loop.  `core` must outlive it.
class ReadFloors {
public:
    explicit ReadFloors(MainCore& core);

    // Returns the callback for the operation that stores these offsets.  After a success, it lowers
    // the floors that are above them.  Then it calls `done`.
    StatusCallback protect_before(const std::vector<PartitionOffset>& offsets, StatusCallback done);
    // It must be called whenever a partition changes or is deleted.
    void partition_changed(cluster::TopicId id);

private:
    using Positions = std::map<cluster::TopicId, Offset>;
    // One question to all logs.
    struct Poll;

    void lower(Positions positions, int retries, StatusCallback done);

    // --- on the controller ---
    void schedule(std::uint64_t delay_ms);
    // Asks all logs about the next slice of the partitions.
    void poll();
    // Stores the floors that the responses have changed.
    void store(const Poll& poll);
    // Schedules the next slice, or the next pass, which follows soon after a change.
    void end_slice();

    MainCore& core_;
    // The partitions with walrus.reclaim.read, and those that may still have a floor.
    std::set<cluster::TopicId> partitions_;
    cluster::TopicId next_partition_ = 0;  // The next slice begins here.
    bool has_changed_ = false;             // The current pass has changed a floor.
    bool is_running_ = false;
};

}  // namespace walrus::broker
