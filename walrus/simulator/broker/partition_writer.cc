#include "walrus/simulator/broker/partition_writer.h"

#include <algorithm>
#include <utility>

#include "walrus/base/assert.h"

namespace walrus::broker_sim {
namespace {

using broker::AppendResult;

void serve_produce(broker::Partition* partition, const broker::TopicPartition& place,
                   const std::string& batch, bool adds_partition,
                   const Respond<AppendResult>& respond) {
    if (partition == nullptr) return respond({.status = broker::no_topic(place.topic)});
    // The broker calls back exactly once, at the latest when it is closed.
    const auto on_result = [](void* context, const AppendResult& result) {
        const std::unique_ptr<Respond<AppendResult>> owned(
            static_cast<Respond<AppendResult>*>(context));
        (*owned)(result);
    };
    partition->append_kept(as_bytes(batch), [](Bytes) { return nullptr; },
                           {.adds_partition = adds_partition},
                           {on_result, std::make_unique<Respond<AppendResult>>(respond).release()});
}

}  // namespace

PartitionWriter::PartitionWriter(BrokerCluster& cluster, const broker::TopicPartition& partition,
                                 std::uint64_t timeout_ms)
    : context_(cluster.context()),
      partition_(partition),
      timeout_ms_(timeout_ms),
      connection_(cluster, partition) {}

void PartitionWriter::set_producer(std::int64_t id, std::int16_t epoch, bool is_transactional) {
    WALRUS_ASSERT(is_idle());
    producer_ = {id, epoch, 0, is_transactional};
    is_known_ = false;
}

void PartitionWriter::write(const std::vector<SimRecord>& records, Done done) {
    records::RecordBatchBuilder builder(producer_);
    const auto now_ms = static_cast<std::int64_t>(context_.schedule().clock().wall_ms());
    for (const SimRecord& record : records) {
        const std::string id = std::to_string(record.id);
        builder.add({.timestamp_ms = now_ms,
                     .key = as_bytes(record.key),
                     .value = record.is_tombstone ? std::nullopt : std::optional(as_bytes(id)),
                     .headers = {{"id", as_bytes(id)}}});
    }
    producer_.base_sequence += static_cast<std::int32_t>(records.size());
    queue_.push_back({std::move(builder).finish(), std::move(done)});
    send_window();
}

// A partition accepts any sequence number from a producer that it does not know, so the first batch
// travels alone.
void PartitionWriter::send_window() {
    constexpr std::size_t kMaxInFlight = 4;
    if (queue_.empty() || std::exchange(is_sending_, true)) return;
    in_flight_ = std::min(queue_.size(), is_known_ ? kMaxInFlight : 1);
    for (std::size_t i = 0; i < in_flight_; ++i) {
        connection_.request<AppendResult>(
            [this, bytes = queue_[i].bytes, adds = adds_partition_](BrokerHost& host,
                                                                    const auto& respond) {
                host.with_partition(partition_,
                                    [this, bytes, adds, respond](broker::Partition* found) {
                                        serve_produce(found, partition_, bytes, adds, respond);
                                    });
            },
            [this, i](std::optional<AppendResult> result) {
                queue_[i].result = std::move(result);
                if (--in_flight_ == 0) end_window();
            },
            timeout_ms_);
    }
}

// The results after a batch that must be retried are ignored, because they depend on that batch.
void PartitionWriter::end_window() {
    const auto is_final = [](const QueuedBatch& batch) {
        return batch.result && batch.result->outcome != broker::AppendOutcome::kFailed;
    };
    const bool has_progress = is_final(queue_.front());
    while (!queue_.empty() && is_final(queue_.front())) {
        const QueuedBatch batch = std::move(queue_.front());
        queue_.pop_front();
        is_known_ = is_acknowledged(*batch.result);
        if (batch.result->outcome == broker::AppendOutcome::kDuplicate)
            context_.count("retried batches recognized");
        context_.trace("produce to {}-{} by producer {}/{}: outcome {}, offset {}",
                       partition_.topic, partition_.partition, producer_.id, producer_.epoch,
                       static_cast<int>(batch.result->outcome), batch.result->base_offset.value);
        batch.done(*batch.result);
    }
    for (QueuedBatch& batch : queue_) batch.result.reset();
    if (!has_progress) connection_.disconnect();
    context_.after_ms(has_progress ? 0 : 50, [this] {
        is_sending_ = false;
        send_window();
    });
}

bool is_acknowledged(const AppendResult& result) {
    return result.outcome == broker::AppendOutcome::kAppended ||
           result.outcome == broker::AppendOutcome::kDuplicate;
}

void init_producer_id(SimContext& context, ClientConnection& connection,
                      const std::function<void(std::int64_t)>& done) {
    connection.request<std::int64_t>(
        [](BrokerHost& host, const Respond<std::int64_t>& respond) {
            host.broker().new_producer_id(
                [respond](const Result<std::int64_t>& id) { respond(id ? *id : -1); });
        },
        [&context, &connection, done](std::optional<std::int64_t> id) {
            if (id.value_or(-1) >= 0) return done(*id);
            connection.disconnect();
            context.after_ms(
                50, [&context, &connection, done] { init_producer_id(context, connection, done); });
        });
}

}  // namespace walrus::broker_sim
