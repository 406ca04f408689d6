// TransactionWorkload: transactional and idempotent producers on the same partitions.
#pragma once

#include <deque>

#include "walrus/simulator/broker/transactional_producer.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// Producers crash, and are replaced while they still run.  In some runs the topic is compacted.
class TransactionWorkload final : public Workload {
public:
    explicit TransactionWorkload(BrokerCluster& cluster);

    std::string finish() override;

private:
    // Replaces the id's newest producer if it has stopped, or at random, and schedules the next
    // call.
    void supervise(TransactionChecker& checker, TransactionalProducer* newest);

    BrokerCluster& cluster_;
    SimContext& context_;
    std::deque<CheckedPartition> partitions_;
    std::deque<TransactionChecker> checkers_;
    std::deque<TransactionalProducer> producers_;
    std::uint64_t keys_ = 0;  // The number of keys that the idempotent producers have used.
    bool is_finishing_ = false;
};

}  // namespace walrus::broker_sim
