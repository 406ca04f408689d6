// CheckedPartition: a partition with an idempotent producer, two consumers and a RecordChecker.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "walrus/simulator/broker/checkers/record_checker.h"

namespace walrus::broker_sim {

// One consumer follows the end of the partition.  The other reads it from offset 0 again and again.
class CheckedPartition {
public:
    struct Options {
        std::function<SimRecord()> next_record;  // Chooses what the idempotent producer writes.
        std::uint64_t write_interval_ms = 0;
        std::optional<std::uint64_t> tombstone_retention_ms = {};  // Set if it is compacted.
    };

    // Starts the clients.
    CheckedPartition(BrokerCluster& cluster, broker::TopicPartition partition, Options options);

    const broker::TopicPartition& partition() const { return partition_; }
    RecordChecker& checker() { return checker_; }

    // Stops the idempotent producer.  Returns true once all its batches are acknowledged.
    bool stop_writing();
    // Reads the whole partition once more.  Returns true once both consumers have reached the high
    // watermark, which requires that no transaction is open.
    bool verify();

private:
    // Writes a few batches, and schedules the next ones.
    void write();
    // Lets the second consumer start again if it has reached the end, and schedules the next check.
    void rescan();

    SimContext& context_;
    const broker::TopicPartition partition_;
    const Options options_;
    RecordChecker checker_;
    ClientConnection any_broker_;
    PartitionWriter writer_;
    PartitionReader follower_;
    PartitionReader scanner_;
    bool is_writing_ = true;
    bool is_verifying_ = false;
    std::optional<std::uint64_t> first_at_end_ms_;  // It is set during the verification.
};

}  // namespace walrus::broker_sim
