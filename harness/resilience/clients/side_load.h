// SideLoad: the churn and the audits that run beside the writers and consumers of a scenario.
#pragma once

#include <cstdint>
#include <deque>
#include <stop_token>

#include "harness/resilience/clients/churn_context.h"
#include "harness/resilience/clients/periodic_task.h"
#include "harness/resilience/clients/producer_churn.h"
#include "harness/resilience/clients/topic_churn.h"

namespace walrus::harness {

// Reads all retained records of the load's topics, and writes one audit for each partition.
void audit_partitions(const ChurnContext& context);

// Each kind of churn has a thread of its own, and so do the audits of topics with retention.
class SideLoad {
public:
    // Starts what the load asks for.  `streams` must outlive the object.
    SideLoad(const ChurnContext& context, Streams& streams);

    // Waits for the clients that are still working, and retires the last short-lived topic.
    void stop();

private:
    // Joins a new consumer group, receives some records, commits their offsets and leaves.
    void run_group(const std::stop_token& stop);

    const ChurnContext context_;
    Streams& streams_;
    std::uint64_t groups_ = 0;  // The short-lived groups so far.
    std::deque<ProducerChurn> producers_;
    TopicChurn topics_;
    std::deque<PeriodicTask> tasks_;  // Last, because the tasks use the other members.
};

}  // namespace walrus::harness
