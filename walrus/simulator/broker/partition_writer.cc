#include "walrus/simulator/broker/partition_writer.h"

#include <algorithm>
#include <utility>

#include "walrus/base/assert.h"

namespace walrus::broker_sim {

std::string encode_batch(const std::vector<SimRecord>& records, std::int64_t time_ms,
                         const records::BatchProducer& producer) {
    records::RecordBatchBuilder builder(producer);
    for (const SimRecord& record : records) {
        const std::string id = std::to_string(record.id);
        builder.add({.timestamp_ms = time_ms,
                     .key = as_bytes(record.key),
                     .value = record.is_tombstone ? std::nullopt : std::optional(as_bytes(id)),
                     .headers = {{"id", as_bytes(id)}}});
    }
    return std::move(builder).finish();
}

wire::ProduceRequest produce_request(const BrokerCluster& cluster,
                                     const broker::TopicPartition& partition,
                                     const std::string& batch) {
    return {.acks = -1,
            .timeout_ms = 30'000,
            .topics = {{partition.topic,
                        {{partition.partition, as_bytes(batch)}},
                        cluster.topic_id(partition.topic)}}};
}

PartitionWriter::PartitionWriter(BrokerCluster& cluster, const broker::TopicPartition& partition,
                                 std::uint64_t timeout_ms)
    : cluster_(cluster),
      context_(cluster.context()),
      partition_(partition),
      timeout_ms_(timeout_ms),
      connection_(cluster, partition) {}

void PartitionWriter::set_producer(std::int64_t id, std::int16_t epoch,
                                   std::optional<std::string> transactional_id) {
    WALRUS_ASSERT(is_idle());
    producer_ = {id, epoch, 0, transactional_id.has_value()};
    transactional_id_ = std::move(transactional_id);
    is_known_ = false;
}

void PartitionWriter::write(const std::vector<SimRecord>& records, Done done) {
    queue_.push_back({encode_batch(records, context_.wall_ms(), producer_), std::move(done)});
    producer_.base_sequence += static_cast<std::int32_t>(records.size());
    send_window();
}

// A partition accepts any sequence number from a producer that it does not know, so the first batch
// travels alone.
void PartitionWriter::send_window() {
    constexpr std::size_t kMaxInFlight = 4;
    if (queue_.empty() || std::exchange(is_sending_, true)) return;
    in_flight_ = std::min(queue_.size(), is_known_ ? kMaxInFlight : 1);
    // From version 12 on, a batch adds its partition to the transaction.
    SendOptions options{.min_version = 3, .timeout_ms = timeout_ms_};
    if (adds_partition_)
        options.min_version = 12;
    else if (transactional_id_)
        options.max_version = 11;
    for (std::size_t i = 0; i < in_flight_; ++i) {
        wire::ProduceRequest request = produce_request(cluster_, partition_, queue_[i].bytes);
        request.transactional_id = transactional_id_;
        connection_.send(request, options, [this, i](ErrorCode error, const auto& response) {
            if (!is_retriable(error) && !is_unknown_topic(error))
                queue_[i].result = {error, static_cast<std::uint64_t>(
                                               response.topics.at(0).partitions.at(0).base_offset)};
            if (--in_flight_ == 0) end_window();
        });
    }
}

// The results after a batch that must be retried are ignored, because they depend on that batch.
void PartitionWriter::end_window() {
    const bool has_progress = queue_.front().result.has_value();
    while (!queue_.empty() && queue_.front().result.has_value()) {
        const QueuedBatch batch = std::move(queue_.front());
        queue_.pop_front();
        is_known_ = batch.result->is_acknowledged();
        context_.trace("produce to {}-{} by producer {}/{}: {}, offset {}", partition_.topic,
                       partition_.partition, producer_.id, producer_.epoch,
                       wire::error_name(batch.result->error), batch.result->base_offset);
        batch.done(*batch.result);
    }
    for (QueuedBatch& batch : queue_) batch.result.reset();
    if (!has_progress) connection_.disconnect();
    context_.after_ms(has_progress ? 0 : 50, [this] {
        is_sending_ = false;
        send_window();
    });
}

void init_producer_id(SimContext& context, ClientConnection& connection,
                      const std::function<void(std::int64_t)>& done) {
    connection.send(wire::InitProducerIdRequest(), {},
                    [&context, &connection, done](ErrorCode error, const auto& response) {
                        if (error == ErrorCode::kNone) return done(response.producer_id);
                        connection.disconnect();
                        context.after_ms(50, [&context, &connection, done] {
                            init_producer_id(context, connection, done);
                        });
                    });
}

}  // namespace walrus::broker_sim
