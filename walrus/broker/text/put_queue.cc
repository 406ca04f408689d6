#include "walrus/broker/text/put_queue.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/partition/replica_status.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::broker {

namespace {

constexpr std::uint64_t kPutRetryMs = 20;
constexpr std::size_t kMostRecords = 1'000;
constexpr std::size_t kMostBytes = 256 << 10;
constexpr std::uint32_t kSequences = 1U << 31;  // Where they wrap around.

// No leader was there, or each one refused.
Error not_taken() {
    return {Errc::kResourceExhausted, "put: no leader took it in time; nothing was appended"};
}

// Text clients do not retry, so a PUT waits out a shortage of replicas that is about to end.
Status check_replicas(const Core& core, const cluster::Topic& partition) {
    const Status enough = check_min_in_sync(core, partition);
    return enough || lacks_brokers(core, partition.config) ? enough : Status();
}

}  // namespace

PutQueue::PutQueue(Core& core, ClusterPartitionView& partition, ProducerSource producers)
    : core_(core), partition_(partition.shared_from_this()), producers_(std::move(producers)) {}

PutQueue::~PutQueue() {
    core_.loop.cancel(timer_);
    core_.loop.cancel(patience_);
}

void PutQueue::put(Bytes value, StatusCallback done) {
    const cluster::Topic* const topic = core_.topic(partition_->place().topic);
    if (const Status has_space = core_.space(topic); !has_space) return done(has_space);
    if (topic != nullptr)
        if (const Status enough = check_replicas(core_, *topic); !enough) return done(enough);
    core_.room.add(value.size());
    waiting_.push_back({std::string(as_text(value)), std::move(done),
                        core_.loop.now_ms() + core_.options.patience_ms});
    pump();
}

void PutQueue::changed() {
    if (flight_) {
        const cluster::Topic* topic = core_.topic(partition_->place().topic);
        const bool same = topic != nullptr && core_.leader_of(*topic) == flight_->sent_to;
        // Who was asked may be dead; a copy to the new leader does no harm.
        if (!same && flight_->sent_to != cluster::kNobody) {
            flight_->may_be_there = true;
            flight_->sent_to = cluster::kNobody;
        }
    }
    pump();
}

// A loop, because answers may come at once and lead to the next batch.
void PutQueue::pump() {
    if (pumping_) return;
    pumping_ = true;
    while (!core_.is_closed) {
        if (!flight_ && !make_flight()) break;
        if (flight_->sent_to == cluster::kNobody) send();
        if (flight_) break;
    }
    pumping_ = false;
}

void PutQueue::drop_late() {
    while (!waiting_.empty() && waiting_.front().deadline_ms <= core_.loop.now_ms()) {
        const Put put = std::move(waiting_.front());
        waiting_.pop_front();
        core_.room.remove(put.value.size());
        put.done(not_taken());
    }
}

bool PutQueue::make_flight() {
    drop_late();
    if (waiting_.empty()) return false;
    // A new leader delays an expired producer's batch for longer than a PUT waits, unless the batch
    // starts at sequence 0.
    const std::uint64_t idle_ms =
        core_.loop.now_ms() - std::exchange(last_batch_ms_, core_.loop.now_ms());
    if (next_sequence_ != 0 && idle_ms >= core_.options.producer_id_expiration_ms) {
        producer_ = 0;
        needs_fresh_producer_ = true;
    }
    if (producer_ == 0) ask_for_producer();
    if (producer_ == 0) return false;  // It has to be asked for elsewhere first.
    records::RecordBatchBuilder builder;
    Flight flight;
    flight.deadline_ms = waiting_.front().deadline_ms;
    flight.first_attempt = attempts_ + 1;
    const auto now = static_cast<std::int64_t>(core_.loop.wall_ms());
    while (!waiting_.empty() && flight.done.size() < kMostRecords) {
        Put& put = waiting_.front();
        if (!flight.done.empty() && builder.size_bytes() + put.value.size() > kMostBytes) break;
        builder.add({.timestamp_ms = now, .value = as_bytes(put.value)});
        core_.room.remove(put.value.size());
        flight.done.push_back(std::move(put.done));
        waiting_.pop_front();
    }
    flight.batch.records = static_cast<std::uint32_t>(flight.done.size());
    flight.batch.producer = {producer_, 0, next_sequence_};
    flight.batch.data = Payload(std::move(builder).finish());
    patience_ = core_.loop.after_ms(flight.deadline_ms - core_.loop.now_ms(), [this] {
        patience_ = 0;
        give_up();
    });
    flight_ = std::move(flight);
    return true;
}

// The answer may come at once, for the other topics of this node have one.
void PutQueue::ask_for_producer() {
    if (asking_) return;
    asking_ = true;
    producers_(needs_fresh_producer_, [this](const Result<cluster::ProducerId>& producer) {
        asking_ = false;
        if (!producer) return try_later();
        producer_ = *producer;
        next_sequence_ = 0;
        needs_fresh_producer_ = false;
        if (flight_) flight_->batch.producer = {producer_, 0, 0};
        pump();
    });
}

void PutQueue::send() {
    if (producer_ == 0) ask_for_producer();
    if (producer_ == 0) return;
    Flight& flight = *flight_;
    const cluster::Topic* topic = core_.topic(partition_->place().topic);
    if (topic == nullptr) return finish(no_topic(partition_->place().name));
    if (const Status enough = check_replicas(core_, *topic); !enough && !flight.may_be_there)
        return finish(enough);
    flight.sent_to = core_.leader_of(*topic);
    if (flight.sent_to == cluster::kNobody) return try_later();
    const std::uint64_t attempt = ++attempts_;
    ++calls_;
    const auto answered = [this, attempt](const AppendResult& result) {
        --calls_;
        on_result(attempt, result);
    };
    if (flight.sent_to == core_.self()) return partition_->append(flight.batch, answered);
    core_.member->call(
        flight.sent_to, encode_call(AppendCall{partition_->place().topic, flight.batch}),
        core_.options.call_timeout_ms,
        [answered](const Result<std::string>& bytes) { answered(append_answer(bytes)); });
}

// Of an attempt that was given up only good news count.
void PutQueue::on_result(std::uint64_t attempt, const AppendResult& result) {
    if (!flight_ || attempt < flight_->first_attempt) return;
    const bool is_there = result.outcome == AppendOutcome::kAppended ||
                          result.outcome == AppendOutcome::kDuplicate ||
                          result.outcome == AppendOutcome::kForgottenDuplicate;
    const bool is_last = attempt == attempts_ && flight_->sent_to != cluster::kNobody;
    if (!is_there && !is_last) return;
    flight_->sent_to = cluster::kNobody;
    if (is_there) {
        next_sequence_ = (next_sequence_ + flight_->batch.records) % kSequences;
        return finish({});
    }
    if (result.outcome == AppendOutcome::kFailed)
        return on_failed(result.status ? Error{Errc::kTimeout, "put: no reason was given"}
                                       : result.status.error());
    // The leader does not know this producer, or not what it wrote last.
    if (flight_->may_be_there)
        return finish(Error{Errc::kTimeout, "put: the leader has forgotten this node's records"});
    start_anew();
}

void PutQueue::on_failed(const Error& error) {
    switch (error.code) {
        case Errc::kTimeout:
        case Errc::kClosed:
        case Errc::kCorruption: flight_->may_be_there = true; return try_later();
        case Errc::kNotLeader:
        case Errc::kFenced:
        case Errc::kBusy:
        case Errc::kResourceExhausted: return try_later();
        case Errc::kNotFound:
            // Here, too, or only over there, where the topic is not known yet?
            if (core_.topic(partition_->place().topic) != nullptr) return try_later();
            return finish(error);
        case Errc::kInvalidArgument:
        case Errc::kAlreadyExists:
        case Errc::kOutOfRange:
        case Errc::kTooLarge:
        case Errc::kNoSpace:
        case Errc::kIo:
        case Errc::kUnsupported:
        case Errc::kPoisoned: return finish(error);
    }
}

void PutQueue::start_anew() {
    producer_ = 0;
    needs_fresh_producer_ = true;
    try_later();
}

void PutQueue::give_up() {
    if (!flight_) return;
    if (flight_->sent_to != cluster::kNobody) flight_->may_be_there = true;
    if (!flight_->may_be_there) return finish(not_taken());
    finish(Error{Errc::kTimeout, "the topic's leader did not answer in time"});
}

void PutQueue::finish(const Status& status) {
    core_.loop.cancel(std::exchange(patience_, 0));
    Flight flight = *std::exchange(flight_, std::nullopt);
    if (!status && flight.may_be_there) {
        producer_ = 0;  // Whether the next sequence is free is not known either.
        needs_fresh_producer_ = true;
    }
    const Status told =
        !status && flight.may_be_there
            ? Error{Errc::kTimeout, "put: it may or may not be there: " + status.error().message}
            : status;
    for (const StatusCallback& done : flight.done) done(told);
    pump();
}

void PutQueue::try_later() {
    if (flight_) flight_->sent_to = cluster::kNobody;
    if (timer_ != 0) return;
    timer_ = core_.loop.after_ms(kPutRetryMs, [this] {
        timer_ = 0;
        pump();
    });
}

void PutQueue::close() {
    core_.loop.cancel(std::exchange(timer_, 0));
    core_.loop.cancel(std::exchange(patience_, 0));
    if (const auto flight = std::exchange(flight_, std::nullopt)) {
        for (const StatusCallback& done : flight->done) done(broker_closed());
    }
    for (const Put& put : std::exchange(waiting_, {})) {
        core_.room.remove(put.value.size());
        put.done(broker_closed());
    }
}

}  // namespace walrus::broker
