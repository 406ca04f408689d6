// ProgressWorkload: clients that notice when a partition or the group coordinator stops serving.
#pragma once

#include <deque>
#include <string>

#include "walrus/simulator/broker/checkers/record_checker.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// Each partition has an idempotent producer and a consumer, and one client commits offsets.
class ProgressWorkload final : public Workload {
public:
    static constexpr const char* kTopic = "progress";

    explicit ProgressWorkload(BrokerCluster& cluster);

    std::string finish() override;

    // Makes each producer keep several batches of this size in flight.  0 restores the light load.
    void overload(std::uint64_t batch_bytes) { batch_bytes_ = batch_bytes; }
    // Counts only the batches of an overload.
    std::uint64_t acknowledged_bytes() const { return acknowledged_bytes_; }
    std::size_t partitions() const { return partitions_.size(); }
    // Returns true once every client has succeeded.
    bool has_started() const;
    // These record a violation if the latest success is more than `max_gap_ms` ago.
    void check_writes(std::size_t partition, std::uint64_t max_gap_ms);
    void check_reads_and_commits(std::uint64_t max_gap_ms);

private:
    struct Clients {
        Clients(BrokerCluster& cluster, const broker::TopicPartition& partition);

        RecordChecker checker;
        PartitionWriter writer;
        PartitionReader reader;
        std::uint64_t written_ms = 0;
        std::uint64_t read_ms = 0;
    };

    // These send one round of requests, and schedule the next.
    void write(Clients& clients);
    void commit();

    BrokerCluster& cluster_;
    SimContext& context_;
    ClientConnection coordinator_;
    std::deque<Clients> partitions_;
    std::uint64_t batch_bytes_ = 0;
    std::uint64_t acknowledged_bytes_ = 0;
    std::uint64_t committed_ms_ = 0;
    bool is_running_ = true;
};

}  // namespace walrus::broker_sim
