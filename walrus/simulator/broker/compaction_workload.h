// CompactionWorkload: overwrites and deletes keys of a compacted topic while consumers read it.
#pragma once

#include <deque>

#include "walrus/simulator/broker/checked_partition.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// Returns the configs of a topic whose small segments are compacted as soon as they are sealed.
std::vector<broker::ConfigEntry> compacted_topic_configs(std::uint64_t tombstone_retention_ms);

class CompactionWorkload final : public Workload {
public:
    explicit CompactionWorkload(BrokerCluster& cluster);

    std::string finish() override;

private:
    // Returns true if every sealed segment of the partition has been compacted.
    bool is_compacted(const broker::TopicPartition& partition);

    BrokerCluster& cluster_;
    std::deque<CheckedPartition> partitions_;
};

}  // namespace walrus::broker_sim
