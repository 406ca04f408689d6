// The part of Produce that runs on the loop of a batch's partition.
#include "walrus/node/kafka/producing/produce.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

constexpr std::int16_t kFirstProduceVersionWithHints = 10;  // KIP-951
constexpr std::int16_t kVersionWithAbortableError = 11;
constexpr std::int16_t kFirstVersionThatAddsPartitions = 12;  // KIP-890

// Sets the error, and makes the batches that the client has sent in the meantime fail too.
void note_rejection(PendingAppend& append, ErrorCode error, std::uint64_t now_ms) {
    const PendingProduce& pending = *append.request;
    append.outcome.error = error;
    if (!pending.has_timed_out)
        pending.source->resends.refused(pending.place_of(append), append.stamp, error, now_ms);
}

// Returns the error that the client gets for a result.
ErrorCode produce_error(const LoopService& service, const PendingAppend& append,
                        const broker::AppendResult& result) {
    const PendingProduce& pending = *append.request;
    const ErrorCode error = append_error(result);
    if (error == ErrorCode::kOutOfOrderSequenceNumber)
        return pending.source->resends.gap_error(pending.place_of(append), append.stamp);
    if (error == ErrorCode::kInvalidTxnState && append.stamp.is_transactional &&
        pending.version == kVersionWithAbortableError)
        return ErrorCode::kTransactionAbortable;
    // A leader that is cut off from the cluster cannot tell whether it has been replaced, and
    // NOT_ENOUGH_REPLICAS does not make clients refresh their metadata.  So a client that keeps
    // retrying there occasionally gets NOT_LEADER_OR_FOLLOWER.
    const bool should_refresh =
        error == ErrorCode::kNotEnoughReplicas &&
        pending.source->resends.has_retried_for_long(service.loop.now_ms()) &&
        !service.broker->knows_controller(append.route);
    return should_refresh ? ErrorCode::kNotLeaderOrFollower : error;
}

// Returns the error for a batch that must not reach its partition at all.
ErrorCode check_order_and_producer(const LoopService& service, const PendingAppend& append) {
    const PendingProduce& pending = *append.request;
    if (append.stamp.is_transactional) {
        if (!pending.request.transactional_id || pending.request.transactional_id->empty())
            return ErrorCode::kInvalidProducerIdMapping;
        // The metadata has only older producers.  The partition checks the others.
        const std::string owner =
            service.broker->transactional_id(append.route, append.stamp.producer);
        if (!owner.empty() && owner != pending.request.transactional_id)
            return ErrorCode::kInvalidProducerIdMapping;
    }
    Resends& resends = pending.source->resends;
    if (resends.empty()) return ErrorCode::kNone;
    return resends.check(pending.place_of(append), append.stamp, pending.arrival_ms);
}

}  // namespace

void Produces::store(PendingAppend& append) {
    PendingProduce& pending = *append.request;
    const RequestMeter::Timer timer(pending.meter);
    append.outcome.error = check_order_and_producer(service_, append);
    if (append.outcome.error != ErrorCode::kNone) return report(append);
    broker::Partition* const partition = service_.broker->find(append.route);
    if (partition == nullptr ||
        (append.is_client_moving && append.stamp.producer >= 0 && !partition->is_led_here())) {
        note_rejection(append,
                       partition == nullptr ? ErrorCode::kUnknownTopicOrPartition
                                            : ErrorCode::kNotLeaderOrFollower,
                       service_.loop.now_ms());
        return report(append);
    }
    // A small batch is copied, so that it cannot keep a large frame alive.  For a batch of another
    // loop, the frame has been kept already.
    const auto keep = [&pending](Bytes batch) -> std::shared_ptr<const void> {
        if (batch.size() < pending.frame_bytes / 4 * 3) return nullptr;
        keep_frame(pending, false);
        return pending.frame;
    };
    partition->append_kept(
        append.batch, keep,
        {.acks = pending.request.acks < 0 ? broker::Acks::kAll : broker::Acks::kLeader,
         .adds_partition = pending.version >= kFirstVersionThatAddsPartitions,
         .checked = append.checked ? &*append.checked : nullptr,
         .transactional_id = pending.request.transactional_id.value_or("")},
        {&Produces::on_stored, &append});
}

void Produces::on_stored(void* context, const broker::AppendResult& result) {
    PendingAppend& append = *static_cast<PendingAppend*>(context);
    const LoopService& service = *append.request->service->loops[append.route.loop];
    ProducePartitionResponse& outcome = append.outcome;
    if (result.outcome != broker::AppendOutcome::kFailed &&
        result.outcome != broker::AppendOutcome::kInvalidTimestamp)
        outcome.log_start_offset = static_cast<std::int64_t>(result.log_start_offset.value);
    if (const ErrorCode error = produce_error(service, append, result); error == ErrorCode::kNone) {
        outcome.base_offset = static_cast<std::int64_t>(result.base_offset.value);
        outcome.log_append_time_ms = result.append_time_ms;
        if (Resends& resends = append.request->source->resends; !resends.empty())
            resends.stored(append.request->place_of(append), append.stamp);
    } else {
        note_rejection(append, error, service.loop.now_ms());
        const char* const reason = error == ErrorCode::kInvalidTimestamp
                                       ? "the record's timestamp is out of range"
                                       : "the record has no key";
        for (const std::int32_t index : result.refused_records)
            outcome.record_errors.push_back({index, reason});
        if (!result.status)
            outcome.error_message = result.status.error().message.substr(0, kMaxMessage);
    }
    service.produces->report(append);
}

void Produces::report(PendingAppend& append) {
    if (append.outcome.error == ErrorCode::kNotLeaderOrFollower &&
        append.request->version >= kFirstProduceVersionWithHints)
        append.leader = service_.broker->other_leader(append.route);
    const std::uint32_t origin = append.request->loop;
    if (origin == service_.number) return finish(append);
    outcomes_.send(origin, &append);
}

}  // namespace walrus::node::kafka
