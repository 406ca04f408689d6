// PartitionWriter: the part of an idempotent or transactional producer that serves one partition.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "walrus/records/record_batch_builder.h"
#include "walrus/simulator/broker/client_connection.h"

namespace walrus::broker_sim {

struct SimRecord {
    std::uint64_t id = 0;  // Unique in a run.  It travels in a header, so tombstones have one too.
    std::string key = {};
    bool is_tombstone = false;

    bool operator==(const SimRecord&) const = default;
};

struct ProduceResult {
    ErrorCode error = ErrorCode::kNone;
    std::uint64_t base_offset = 0;

    bool is_acknowledged() const { return error == ErrorCode::kNone; }
};

std::string encode_batch(const std::vector<SimRecord>& records, std::int64_t time_ms,
                         const records::BatchProducer& producer = {});
// Returns a request with one batch for a topic of BrokerCluster::create_topic().
wire::ProduceRequest produce_request(const BrokerCluster& cluster,
                                     const broker::TopicPartition& partition,
                                     const std::string& batch);

// Sends batches in order, several at a time, and retries each with the same sequence number until
// its outcome is known.
class PartitionWriter {
public:
    // Receives the offset, or the reason for a final rejection.
    using Done = std::function<void(const ProduceResult&)>;

    PartitionWriter(BrokerCluster& cluster, const broker::TopicPartition& partition,
                    std::uint64_t timeout_ms = kRequestTimeoutMs);

    // Continues as this producer from sequence number 0.  Requires is_idle().
    void set_producer(std::int64_t id, std::int16_t epoch,
                      std::optional<std::string> transactional_id = {});
    // Makes batches add the partition to their transaction, as with transaction.version 2.
    void add_partition_implicitly() { adds_partition_ = true; }
    void write(const std::vector<SimRecord>& records, Done done);
    bool is_idle() const { return queue_.empty(); }
    std::size_t queued() const { return queue_.size(); }

private:
    struct QueuedBatch {
        std::string bytes;
        Done done;
        std::optional<ProduceResult> result = {};  // Of the latest attempt.
    };

    // Sends the first few queued batches unless some are in flight.
    void send_window();
    // Completes the batches at the front of the queue that have a final result, and continues.
    void end_window();

    BrokerCluster& cluster_;
    SimContext& context_;
    const broker::TopicPartition partition_;
    const std::uint64_t timeout_ms_;
    ClientConnection connection_;
    records::BatchProducer producer_;
    std::optional<std::string> transactional_id_;
    std::deque<QueuedBatch> queue_;
    std::size_t in_flight_ = 0;
    bool adds_partition_ = false;
    bool is_sending_ = false;  // A window is in flight, or a retry is scheduled.
    bool is_known_ = false;    // The partition has acknowledged a batch of this producer.
};

// Obtains a producer id for an idempotent producer, and retries until it has one.
void init_producer_id(SimContext& context, ClientConnection& connection,
                      const std::function<void(std::int64_t)>& done);

}  // namespace walrus::broker_sim
