#include "walrus/node/kafka/producing/produce.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "walrus/base/big_endian.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/node/kafka/producing/deferred_request.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

// Deadlines are looked at so often; a producer that waits in vain waits that much longer.
constexpr std::uint64_t kClockMs = 500;
// A request with more partitions than the first number is appended in steps of the second.
constexpr std::size_t kAppendsInOneStep = 1000;
constexpr std::size_t kAppendsPerStep = 250;
constexpr std::int16_t kFirstProduceVersion = 3;  // Of record batches as we store them.
constexpr std::int16_t kVersionWithAbortableError = 11;
constexpr std::int16_t kFirstVersionThatAddsPartitions = 12;  // KIP-890

enum : std::int16_t { kAcksAll = -1, kAcksNone = 0, kAcksLeader = 1 };

// Returns the error code for an append.  A leader that is cut off from the cluster cannot tell
// whether it has been replaced, and NOT_ENOUGH_REPLICAS does not make clients refresh their
// metadata.  So a client that keeps retrying there occasionally gets NOT_LEADER_OR_FOLLOWER.
ErrorCode produce_error(const Context& context, Resends* resends,
                        const broker::AppendResult& result) {
    const ErrorCode error = append_error(result);
    const bool should_refresh = error == ErrorCode::kNotEnoughReplicas && resends != nullptr &&
                                resends->has_retried_for_long(context.loop.now_ms()) &&
                                context.broker.cluster().controller < 0;
    return should_refresh ? ErrorCode::kNotLeaderOrFollower : error;
}

// Returns true if the bytes end inside their first batch.  Clients would retry CORRUPT_MESSAGE.
bool is_truncated(Bytes batch) {
    constexpr std::size_t kLengthAt = 8;
    constexpr std::size_t kLengthEnd = kLengthAt + sizeof(std::int32_t);
    if (batch.size() < kLengthEnd) return true;
    const auto length = load_be<std::int32_t>(&batch[kLengthAt]);
    return std::cmp_greater(length, batch.size() - kLengthEnd);
}

bool starts_in_other_shard(const Context& context, const ProduceRequest& request) {
    if (request.topics.empty() || request.topics.front().partitions.empty()) return false;
    const auto& topic = request.topics.front();
    const broker::Partition* const first =
        context.broker.find(topic.name, topic.partitions.front().index);
    return first != nullptr && first->is_in_other_shard();
}

}  // namespace

struct Produces::Append {
    Pending* pending = nullptr;
    std::size_t topic = 0;
    std::size_t partition = 0;
    bool waits = false;
    Resends::Stamp stamp = {};
    const DeferredRequest::Batch* deferred = nullptr;  // Set only during append().
};

struct Produces::Pending {
    Produces* owner = nullptr;
    Call call;
    net::MemoryLease memory;     // The batches outlive a response that reports a timeout.
    Resends* resends = nullptr;  // Null: the connection is gone.
    bool wants_answer = true;    // acks is not 0.
    ProduceResponse response;
    std::vector<Append> appends;  // Does not grow while one of them waits.
    std::size_t waiting = 0;      // Appends, and start() itself.
    std::uint64_t deadline_ms = 0;
    bool in_use = false;
    std::shared_ptr<const void> frame;  // It is set only during start().
    // These are set only while the request is deferred.
    std::unique_ptr<DeferredRequest> request;
    std::size_t next_append = 0;
    std::shared_ptr<Resends> closed_resends;  // Replaces those of a connection that has closed.

    ProducePartitionResponse& part(const Append& append) {
        return response.topics[append.topic].partitions[append.partition];
    }
    Resends::Place place(const Append& append) {
        return {response.topics[append.topic].name, part(append).index};
    }
};

Produces::Produces(const Context& context, net::IoLoops* io_loops)
    : context_(context), io_loops_(io_loops) {}

Produces::~Produces() {
    context_.loop.cancel(clock_);
    context_.loop.cancel(deferred_timer_);
}

Status Produces::handle(const RequestFrame& frame, Call& call, Resends& resends) {
    if (request_in_use_) {  // An answer led to the next request, within this one.
        ProduceRequest request;
        WALRUS_RETURN_IF_ERROR(
            decode_request_into(frame, context_.options.max_request_elements, request));
        name_topics(context_.broker, frame.version, request.topics);
        Pending& pending = take();
        pending.call = std::move(call);
        pending.resends = &resends;
        start(pending, request);
        return {};
    }
    if (request_version_ != frame.version) request_ = {};
    request_version_ = frame.version;
    WALRUS_RETURN_IF_ERROR(
        decode_request_into(frame, context_.options.max_request_elements, request_));
    name_topics(context_.broker, frame.version, request_.topics);
    Pending& pending = take();
    pending.call = std::move(call);
    pending.resends = &resends;
    request_in_use_ = true;
    start(pending, request_);
    request_in_use_ = false;
    return {};
}

void Produces::forget(const Resends& resends) {
    // A producer with acks=0 may disconnect as soon as it has sent its request.
    std::shared_ptr<Resends> copy;
    for (Pending* pending : deferred_) {
        if (pending->resends != &resends) continue;
        if (copy == nullptr) copy = std::make_shared<Resends>(resends);
        pending->closed_resends = copy;
        pending->resends = copy.get();
    }
    for (const auto& pending : all_)
        if (pending->resends == &resends) pending->resends = nullptr;
}

Produces::Pending& Produces::take() {
    if (free_.empty()) {
        all_.push_back(std::make_unique<Pending>());
        all_.back()->owner = this;
        free_.push_back(all_.back().get());
    }
    Pending& pending = *free_.back();
    free_.pop_back();
    pending.in_use = true;
    return pending;
}

void Produces::start(Pending& pending, const ProduceRequest& request) {
    pending.memory = pending.call.slot.take_memory();
    pending.wants_answer = request.acks != kAcksNone;
    pending.deadline_ms =
        context_.loop.now_ms() + static_cast<std::uint64_t>(std::max(request.timeout_ms, 0));
    pending.appends.clear();
    pending.response.topics.resize(request.topics.size());
    for (std::size_t t = 0; t < request.topics.size(); ++t) {
        ProduceTopicResponse& topic = pending.response.topics[t];
        topic.name = request.topics[t].name;
        topic.id = request.topics[t].id;
        topic.partitions.resize(request.topics[t].partitions.size());
        for (std::size_t p = 0; p < topic.partitions.size(); ++p) {
            topic.partitions[p] = {.index = request.topics[t].partitions[p].index};
            pending.appends.push_back({&pending, t, p});
        }
    }
    pending.waiting = pending.appends.size() + 1;
    const bool is_sharded = io_loops_ != nullptr && starts_in_other_shard(context_, request);
    const bool checks_early = io_loops_ != nullptr && is_expensive_to_check(request, is_sharded);
    if (checks_early || must_defer(pending)) return defer(pending, request, checks_early);
    if (is_sharded && pending.appends.size() > 1)
        pending.frame = pending.call.slot.keep(span_of_batches(request));
    for (Append& one : pending.appends)
        append(one, request.topics[one.topic].partitions[one.partition], request);
    pending.frame = nullptr;
    done_one(pending);
    if (pending.in_use && pending.wants_answer) watch_the_clock();
}

bool Produces::must_defer(const Pending& pending) const {
    return pending.appends.size() > kAppendsInOneStep ||
           std::ranges::find(deferred_, pending.resends, &Pending::resends) != deferred_.end();
}

void Produces::defer(Pending& pending, const ProduceRequest& request, bool checks_early) {
    pending.request = std::make_unique<DeferredRequest>(request, pending.call);
    pending.next_append = 0;
    deferred_.push_back(&pending);
    context_.broker.room().add(pending.request->size_bytes());
    if (checks_early) {
        pending.request->start_checks(*io_loops_, [this] {
            if (deferred_timer_ == 0) append_deferred();
        });
    } else {
        pending.request->skip_checks();
    }
    schedule_deferred();
}

bool Produces::can_append_deferred() const {
    return !deferred_.empty() && deferred_.front()->request->is_ready();
}

void Produces::schedule_deferred() {
    if (deferred_timer_ != 0 || !can_append_deferred()) return;
    deferred_timer_ = context_.loop.after_ms(0, [this] {
        deferred_timer_ = 0;
        append_deferred();
    });
}

void Produces::append_deferred() {
    for (std::size_t left = kAppendsPerStep; left > 0 && can_append_deferred(); --left) {
        Pending& pending = *deferred_.front();
        if (pending.next_append < pending.appends.size()) {
            const DeferredRequest::Batch batch = pending.request->take_batch(pending.next_append);
            Append& one = pending.appends[pending.next_append++];
            one.deferred = &batch;
            append(one, *batch.partition, pending.request->request());
            one.deferred = nullptr;
            continue;
        }
        deferred_.pop_front();
        context_.broker.room().remove(pending.request->size_bytes());
        pending.request.reset();
        if (std::exchange(pending.closed_resends, nullptr) != nullptr) pending.resends = nullptr;
        watch_the_clock();
        done_one(pending);
    }
    schedule_deferred();
}

ErrorCode Produces::check(const Append& append, const ProducePartition& asked,
                          const ProduceRequest& request) const {
    Pending& pending = *append.pending;
    if (pending.call.version < kFirstProduceVersion) return ErrorCode::kUnsupportedVersion;
    if (request.acks < kAcksAll || request.acks > kAcksLeader)
        return ErrorCode::kInvalidRequiredAcks;
    if (append.stamp.is_transactional) {
        const std::optional<std::string>& name = request.transactional_id;
        if (!name || !pending.call.asker.may(Operation::kWrite, Resource::kTransaction, *name))
            return ErrorCode::kTransactionalIdAuthorizationFailed;
        const broker::TransactionCoordinator* const all = context_.broker.transactions();
        const std::string_view owner = all == nullptr ? "" : all->name_of(append.stamp.producer);
        if (!owner.empty() && owner != *name) return ErrorCode::kInvalidProducerIdMapping;
    }
    const std::string& topic = request.topics[append.topic].name;
    if (!topic.empty() && !pending.call.asker.may(Operation::kWrite, Resource::kTopic, topic))
        return ErrorCode::kTopicAuthorizationFailed;
    if (!asked.records || is_truncated(*asked.records)) return ErrorCode::kInvalidRecord;
    if (pending.resends->empty()) return ErrorCode::kNone;
    return pending.resends->check(pending.place(append), append.stamp, context_.loop.now_ms());
}

void Produces::append(Append& append, const ProducePartition& asked,
                      const ProduceRequest& request) {
    Pending& pending = *append.pending;
    if (asked.records) append.stamp = Resends::stamp_of(*asked.records);
    if (const ErrorCode error = check(append, asked, request); error != ErrorCode::kNone) {
        pending.part(append).error = error;
        return done_one(pending);
    }
    broker::Partition* partition =
        context_.broker.find(request.topics[append.topic].name, asked.index);
    if (partition == nullptr) {
        note_error(append,
                   unknown_partition(pending.call.version, request.topics[append.topic].name));
        return done_one(pending);
    }
    if (pending.resends->may_be_moving() && pending.resends->is_moving(context_.loop.now_ms()) &&
        append.stamp.producer >= 0 && !partition->is_led_here()) {
        note_error(append, ErrorCode::kNotLeaderOrFollower);
        return done_one(pending);
    }
    // Who wants no answer gets none, but what he sends next has to find the records.
    const broker::Acks acks = request.acks == kAcksAll ? broker::Acks::kAll : broker::Acks::kLeader;
    append.waits = true;
    pending.resends->note(append.stamp);
    const auto keep = [&append](Bytes batch) {
        return append.deferred != nullptr ? append.deferred->owner
                                          : append.pending->call.slot.keep(batch);
    };
    broker::AppendOptions options{acks, pending.call.version >= kFirstVersionThatAddsPartitions};
    options.source = pending.resends;
    if (pending.frame != nullptr) options.request = &pending.frame;
    if (append.deferred != nullptr && append.deferred->checked)
        options.checked = &*append.deferred->checked;
    partition->append_kept(*asked.records, keep, options, {&Produces::on_append, &append});
}

void Produces::note_error(const Append& append, ErrorCode error) {
    Pending& pending = *append.pending;
    pending.part(append).error = error;
    if (pending.resends != nullptr)
        pending.resends->refused(pending.place(append), append.stamp, error,
                                 pending.owner->context_.loop.now_ms());
}

void Produces::on_append(void* context, const broker::AppendResult& result) {
    Append& append = *static_cast<Append*>(context);
    Pending& pending = *append.pending;
    append.waits = false;
    if (pending.call.slot) {  // Else its time was over.
        ErrorCode error = produce_error(pending.owner->context_, pending.resends, result);
        if (error == ErrorCode::kInvalidTxnState && append.stamp.is_transactional &&
            pending.call.version == kVersionWithAbortableError)
            error = ErrorCode::kTransactionAbortable;
        ProducePartitionResponse& part = pending.part(append);
        if (result.outcome != broker::AppendOutcome::kFailed &&
            result.outcome != broker::AppendOutcome::kInvalidTimestamp)
            part.log_start_offset = static_cast<std::int64_t>(result.log_start_offset.value);
        if (error == ErrorCode::kNone) {
            part.base_offset = static_cast<std::int64_t>(result.base_offset.value);
            part.log_append_time_ms = result.append_time_ms;
        } else {
            note_error(append, error);
            const char* const reason = error == ErrorCode::kInvalidTimestamp
                                           ? "the record's timestamp is out of range"
                                           : "the record has no key";
            for (const std::int32_t index : result.refused_records)
                part.record_errors.push_back({index, reason});
            if (!result.status)
                part.error_message = result.status.error().message.substr(0, kMaxMessage);
        }
    }
    pending.owner->done_one(pending);
}

void Produces::done_one(Pending& pending) {
    if (--pending.waiting > 0) return;
    if (pending.call.slot) answer(pending);
    pending.memory.resize(0);
    pending.in_use = false;
    pending.resends = nullptr;
    free_.push_back(&pending);
}

void Produces::answer(Pending& pending) {
    Call call = std::move(pending.call);
    if (pending.wants_answer) return call.answer(pending.response);
    // A producer that waits for nothing learns of an error by losing its connection, as with Kafka.
    for (const ProduceTopicResponse& topic : pending.response.topics)
        for (const ProducePartitionResponse& part : topic.partitions)
            if (part.error != ErrorCode::kNone) return call.slot.close();
    call.slot.skip();
}

void Produces::watch_the_clock() {
    if (clock_ == 0) clock_ = context_.loop.after_ms(kClockMs, [this] { on_clock(); });
}

void Produces::on_clock() {
    clock_ = 0;
    const std::uint64_t now = context_.loop.now_ms();
    bool more = false;
    for (std::size_t i = 0; i < all_.size(); ++i) {
        Pending& pending = *all_[i];
        if (!pending.in_use || !pending.call.slot || !pending.wants_answer) continue;
        more = true;
        if (now < pending.deadline_ms || pending.request) continue;
        for (const Append& append : pending.appends)
            if (append.waits) note_error(append, ErrorCode::kRequestTimedOut);
        answer(pending);
    }
    if (more) watch_the_clock();
}

}  // namespace walrus::node::kafka
