// PartitionReader: a read_committed consumer of one partition.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "walrus/simulator/broker/partition_writer.h"

namespace walrus::broker_sim {

struct FetchedRecord {
    std::uint64_t offset = 0;
    SimRecord record = {};
};

// The records that the consumer's application gets for the offsets [from, end).
struct FetchedRange {
    std::uint64_t from = 0;
    std::uint64_t end = 0;
    std::vector<FetchedRecord> records = {};

    // Returns the record at this offset, or null.
    const FetchedRecord* find(std::uint64_t offset) const;
};

// Adds the batch's records from `range.from` on to `range`.
Status decode_records(const records::RecordBatchView& batch, FetchedRange& range);
// Returns what an application gets of these batches, from offset `from` on.
Result<FetchedRange> committed_records(broker::FetchedBatches fetched, std::uint64_t from);

// The same for a response.  As in Kafka's consumer, an aborted transaction ends at its abort
// marker.
Result<FetchedRange> committed_records(const wire::FetchPartitionResponse& response,
                                       std::uint64_t from);

// Fetches from offset 0 on.  It drops markers and aborted batches, as a Kafka client does.
class PartitionReader {
public:
    using Consumer = std::function<void(const FetchedRange&)>;

    // Starts fetching.  Fetches again after about `idle_ms` when there was nothing new.
    PartitionReader(BrokerCluster& cluster, const broker::TopicPartition& partition,
                    std::uint64_t idle_ms, Consumer consumer);

    // Starts again at offset 0, and ignores the fetch that is in flight.
    void rewind();
    // Returns true if the latest fetch since the last rewind reached the leader's high watermark.
    bool is_at_end() const { return is_at_end_; }
    std::uint64_t position() const { return position_; }

private:
    void fetch();
    // Passes the response to the consumer.  Returns the delay before the next fetch.
    std::uint64_t on_response(ErrorCode error, const wire::FetchResponse& response);

    BrokerCluster& cluster_;
    SimContext& context_;
    const broker::TopicPartition partition_;
    const std::uint64_t idle_ms_;
    const Consumer consumer_;
    ClientConnection connection_;
    std::string
        rack_;  // It changes now and then.  Without one, the consumer reads from the leader.
    std::uint64_t position_ = 0;
    std::uint64_t next_rack_change_ = 0;  // An offset.
    std::uint64_t rewinds_ = 0;
    bool is_at_end_ = false;
};

}  // namespace walrus::broker_sim
