#include "walrus/broker/partition/partition_appender.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/crc32c.h"
#include "walrus/base/defect.h"
#include "walrus/broker/mutants.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/partition/partition.h"
#include "walrus/broker/partition/replica_status.h"
#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/protocol/kafka/standby_messages.h"

namespace walrus::broker {
namespace {

// A waiting append is retried at this interval, unless an event releases it earlier.
constexpr std::uint64_t kClockMs = 5;

// Returns true for a non-transactional batch whose producer has an open transaction in the
// partition.  A retry, an old epoch and a wrong sequence number keep their outcomes, as in Kafka.
bool interrupts_transaction(const Core& core, cluster::TopicId partition,
                            const cluster::ProducerStamp& stamp, std::uint32_t records) {
    if (stamp.id == 0 || stamp.is_transactional()) return false;
    const cluster::ProducerTable* const table = core.member->producers(partition);
    if (table == nullptr || !table->transactions().open.contains(stamp.id)) return false;
    using Verdict = cluster::ProducerTable::Verdict;
    const Verdict verdict = table->check(stamp, records).verdict;
    return verdict == Verdict::kNew || verdict == Verdict::kUnknownProducer;
}

// Fails unless the topic is a standby's copy exactly if the batch comes from a standby's service.
// A transaction that was open when the topic became a copy can still end.
Status check_writer(const RecordRules& rules, const cluster::ProducerStamp& stamp,
                    std::string_view topic) {
    const bool is_copy = protocol::kafka::is_standby_producer(static_cast<std::int64_t>(stamp.id));
    if (is_copy == rules.is_standby || stamp.is_marker()) return {};
    if (is_copy)
        return Error{Errc::kAlreadyExists,
                     fmt::format("cannot copy to topic '{}': it is no standby topic", topic)};
    return Error{Errc::kAlreadyExists,
                 fmt::format("cannot write to topic '{}': it is a standby topic (walrus.standby); "
                             "write to the active cluster, or run `walrus-cli standby promote`",
                             topic)};
}

auto telling(AppendCallback done) {
    return [done](const AppendResult& result) {
        if (done.function != nullptr) done.function(done.context, result);
    };
}

// Returns the CRC of the whole batch.  For a large batch, it is derived from Kafka's CRC.
std::uint32_t crc_of(const records::CheckedBatch& checked) {
    constexpr std::size_t kFewBytes = 4 << 10;
    if (checked.bytes.size() <= kFewBytes) return crc32c(checked.bytes);
    return records::RecordBatchView::parse_only(checked.bytes)->crc_of_all();
}

}  // namespace

// A callback in the loop's queue can keep a closed partition for longer than its broker exists.
PartitionAppender::~PartitionAppender() {
    if (clock_ != 0) core_.loop.cancel(clock_);
}

std::shared_ptr<const void> PartitionAppender::owner() {
    return partition_.kept();
}

void PartitionAppender::note_metadata(const cluster::Topic* found, bool led, bool leads) {
    forwarder_.note_leadership(led, leads);
    if (found != nullptr && std::exchange(config_version_, found->version) != found->version)
        record_rules_ = record_rules(core_.configs, found->config);
    sparse_rollover_.update(core_, found);
    forwarder_.recall();
    release();
}

void PartitionAppender::append_kept(Bytes batch, const KeepBytes& keep, AppendOptions options,
                                    AppendCallback done) {
    const auto tell = telling(done);
    const auto fail = [&](const Error& error) {
        ++core_.counters.refused;
        tell({.outcome = AppendOutcome::kFailed, .status = error});
    };
    const cluster::Topic* const found = partition_.topic();
    const Status status = partition_.usable(found);
    if (!status && status.error().code != Errc::kNotLeader) return fail(status.error());
    // The source of a standby topic may have accepted a batch under other limits.
    const std::uint64_t max_bytes =
        record_rules_.is_standby ? core_.options.most_batch_bytes : core_.max_batch_bytes(found);
    auto checked = options.checked != nullptr && batch.size() <= max_bytes
                       ? Result<records::CheckedBatch>(*options.checked)
                       : records::check_batch(batch, max_bytes);
    if (!checked && core_.configs.setting(found->config, kGapsConfig) == "true")
        checked = records::check_batch(batch, max_bytes, records::Gaps::kTaken);
    if (!checked) return fail(status ? checked.error() : status.error());
    if (!status && forwarder_.sends_away(checked->producer.id)) return fail(status.error());
    if (record_rules_.is_standby) checked->is_head_right = true;  // It keeps its append time.
    const auto now_ms = static_cast<std::int64_t>(core_.loop.wall_ms());
    if (const auto rejection = validate_records(*checked, record_rules_, now_ms)) {
        ++core_.counters.refused;
        return tell(*rejection);
    }
    if (status && append_now(*found, *checked, done)) return;
    cluster::Batch stored{.records = checked->records, .producer = checked->producer};
    if (mutant_on(Defect::kDuplicateOnRetry)) stored.producer = {};
    stored.restarts_sequence = options.adds_partition && stored.producer.is_transactional();
    if (!checked->is_head_right) {
        stored.data = Payload::changed_copy_of(as_text(batch), [&](std::span<char> copy) {
            records::restamp(std::as_writable_bytes(copy), *checked, std::nullopt);
        });
    } else if (const auto owner = keep(batch); owner != nullptr) {
        stored.data = Payload(owner, as_text(batch), crc_of(*checked));
    } else {
        stored.data = Payload::copy_of(as_text(batch), crc_of(*checked));
    }
    // acks=1 also waits for the ack quorum.
    PendingAppend append{.batch = std::move(stored), .done = tell, .is_from_client = true};
    if (checked->producer.is_transactional()) append.transactional_id = options.transactional_id;
    take(found, std::move(append));
}

// Stores the batch straight from the request's buffer, and responds before it returns.
bool PartitionAppender::append_now(const cluster::Topic& found,
                                   const records::CheckedBatch& checked, AppendCallback done) {
    const cluster::Segment& last = found.last();
    const bool is_at_once = last.replicas.size() == 1 && is_durable_enough(found) &&
                            last.durability != cluster::Durability::kDisk && is_idle();
    const bool is_as_it_came = checked.is_head_right && !found.config.append_time &&
                               !record_rules_.needs_recompression(checked.bytes);
    if (!is_at_once || !is_as_it_came || checked.producer.is_transactional()) return false;
    if (!check_writer(record_rules_, checked.producer, partition_.place().name)) return false;
    if (interrupts_transaction(core_, found.id, checked.producer, checked.records)) return false;
    PendingAppend append{
        .batch = {.records = checked.records,
                  .producer = checked.producer,
                  .data = Payload(nullptr, as_text(checked.bytes), crc_of(checked))},
        .done = telling(done),
        .began_ns = core_.now_ns()};
    const std::optional<Offset> offset =
        core_.member->append_now(partition_.place().topic, append.batch);
    if (!offset) return false;
    partition_.reader().note_committed(&found, append.batch, *offset);
    sparse_rollover_.update(core_, &found, checked.bytes);
    partition_.watches().notify_later();
    answer(append, {.outcome = AppendOutcome::kAppended,
                    .base_offset = *offset,
                    .log_start_offset = found.log_start_offset()});
    return true;
}

void PartitionAppender::append_checked(cluster::Batch batch, AppendDone done,
                                       std::uint64_t serial) {
    const cluster::Topic* const found = partition_.topic();
    if (const Status status = partition_.usable(found); !status)
        return done({.outcome = AppendOutcome::kFailed, .status = status.error()});
    take(found, {.batch = std::move(batch), .done = std::move(done), .serial = serial});
}

void PartitionAppender::take(const cluster::Topic* found, PendingAppend&& append) {
    append.began_ns = core_.now_ns();
    append.number = ++last_number_;
    if (held_.empty()) return pass_on(found, std::move(append));
    hold_back(std::move(append));
}

void PartitionAppender::pass_on(const cluster::Topic* found, PendingAppend&& append) {
    if (append.rejection) return answer(append, {.outcome = *append.rejection});
    if (transaction_waits_.delays(append)) {
        transaction_waits_.set_aside(std::move(append));
        return;
    }
    if (found != nullptr && transaction_waits_.needs_addition(append))
        return transaction_waits_.await_addition(std::move(append));
    // Without sequence numbers, nothing else keeps this batch from being stored after a later one.
    if (forwarder_.is_overtaken(append)) {
        reached<"a forwarded append is overtaken">();
        return answer(append, append_result({.outcome = cluster::AppendOutcome::kNotLeader}));
    }
    const Status status = partition_.usable(found);
    // The leadership has returned, so the previous leader may still send earlier appends back.
    if (status && !forwarder_.is_idle() && !mutant_on(Mutant::kOvertakesForwarded))
        return hold_back(std::move(append));
    if (status) return submit(*found, std::move(append));
    forwarder_.redirect(found, std::move(append), status.error());
}

// In a LogAppendTime topic, records get the time at which the leader accepts them.
void PartitionAppender::give_time(PendingAppend& append) const {
    append.append_time_ms = static_cast<std::int64_t>(core_.loop.wall_ms());
    std::string copy(append.batch.data.text());
    records::set_append_time({reinterpret_cast<std::byte*>(copy.data()), copy.size()},
                             append.append_time_ms);
    append.batch.data = Payload(std::move(copy));
}

void PartitionAppender::submit(const cluster::Topic& found, PendingAppend&& append) {
    Status allowed = check_writer(record_rules_, append.batch.producer, partition_.place().name);
    if (allowed) allowed = check_min_in_sync(core_, found);
    if (!allowed) return answer(append, {.outcome = AppendOutcome::kFailed, .status = allowed});
    if (!is_durable_enough(found)) {
        core_.member->roll_over(partition_.place().topic);
        return hold_back(std::move(append));
    }
    // This comes first, because the batch's transaction can end during the recompression.
    if (!append.keeps_codec &&
        record_rules_.needs_recompression(as_bytes(append.batch.data.text())))
        return recompressor_.recompress(found, record_rules_, std::move(append));
    if (append.batch.producer.is_transactional() && !transaction_waits_.admit(append)) return;
    if (interrupts_transaction(core_, found.id, append.batch.producer, append.batch.records))
        return answer(append, {.outcome = AppendOutcome::kNotInTransaction});
    if (found.config.append_time && !record_rules_.is_standby) give_time(append);
    Status has_space = core_.space(&found);
    // A decided transaction has to end, so its marker may use the reserves of space and replicas.
    if (has_space && !append.batch.producer.is_marker())
        has_space = core_.member->check_disk_budget(found);
    if (has_space && !append.batch.producer.is_marker())
        has_space = core_.member->check_replica_capacity(found);
    if (!has_space)
        return answer(append, {.outcome = AppendOutcome::kFailed, .status = has_space.error()});
    if (mutant_on(Defect::kReuseOffsets))
        return answer(
            append,
            {.outcome = AppendOutcome::kAppended,
             .base_offset = Offset{partition_.high_watermark(*partition_.topic()).value - 1}});
    cluster::Batch batch = append.batch;
    const std::uint64_t ticket = in_flight_.add(std::move(append));
    core_.member->append(
        partition_.place().topic, std::move(batch),
        [this, ticket](const cluster::AppendDone& done) { on_appended(ticket, done); });
}

void PartitionAppender::on_appended(std::uint64_t ticket, const cluster::AppendDone& done) {
    std::optional<PendingAppend> found = in_flight_.take(ticket);
    if (!found) return;  // Answered by close().
    PendingAppend& append = *found;
    if (done.outcome == cluster::AppendOutcome::kBusy) return hold_back(std::move(append));
    AppendResult result = append_result(done);
    const cluster::Topic* const now = partition_.topic();
    if (now != nullptr) result.log_start_offset = now->log_start_offset();
    if (done.outcome == cluster::AppendOutcome::kCommitted && done.offset) {
        partition_.reader().note_committed(now, append.batch, *done.offset);
        sparse_rollover_.update(core_, now, as_bytes(append.batch.data.text()));
        result.append_time_ms = append.append_time_ms;
    }
    // A fetch session skips a partition until its watch is called.
    partition_.watches().notify_acknowledged();
    complete(std::move(append), result);
}

void PartitionAppender::complete(PendingAppend&& append, const AppendResult& result) {
    constexpr int kReadAttempts = 40;
    // Clients recover from an expired transactional id, but not from an invalid state.
    const bool has_expired =
        result.outcome == AppendOutcome::kNotInTransaction && append.is_from_client &&
        !core_.is_closed && transaction_of(*core_.member, append.batch.producer.id).producer == 0 &&
        !core_.has_coordinator_logs();
    if (has_expired) return answer(append, {.outcome = AppendOutcome::kInvalidProducerIdMapping});
    const bool is_stored =
        result.outcome == AppendOutcome::kAppended || result.outcome == AppendOutcome::kDuplicate;
    const bool lacks_time = is_stored && append.is_from_client && result.append_time_ms < 0;
    const cluster::Topic* const found = lacks_time ? partition_.topic() : nullptr;
    if (found == nullptr || !found->config.append_time) return answer(append, result);
    read_append_time(in_flight_.add(std::move(append)), result, kReadAttempts);
}

// A replica may need a moment before it serves a batch that was just committed.  If the batch
// cannot be read, the response carries no time rather than a wrong one.
void PartitionAppender::read_append_time(std::uint64_t ticket, const AppendResult& result,
                                         int attempts_left) {
    auto on_read = [this, self = kept(this), ticket, result = result,
                    attempts_left](const Result<Batches>& batches) mutable {
        if (in_flight_.find(ticket) == nullptr) return;  // Answered by close().
        if (!batches && attempts_left > 1)
            return core_.later(
                [self, ticket, result, attempts_left] {
                    self->read_append_time(ticket, result, attempts_left - 1);
                },
                kClockMs);
        if (batches && batches->front().offset == result.base_offset) {
            const auto view =
                records::RecordBatchView::parse(as_bytes(batches->front().data.text()));
            if (view && view->has_append_time()) result.append_time_ms = view->max_timestamp();
        }
        answer(*in_flight_.take(ticket), result);
    };
    read_batches(core_,
                 {partition_.place().topic, result.base_offset, 1, partition_.weak_from_this()},
                 std::move(on_read));
}

void PartitionAppender::answer(const PendingAppend& append, const AppendResult& result) {
    ShardCounters& counters = core_.counters;
    if (result.outcome == AppendOutcome::kAppended) {
        ++counters.appends;
        counters.append_records += append.batch.records;
        counters.append_bytes += append.batch.data.size();
        counters.append_latency.add(core_.now_ns() - append.began_ns);
    } else {
        ++(result.outcome == AppendOutcome::kDuplicate ? counters.duplicates : counters.refused);
    }
    partition_.publish_offsets();
    if (!core_.traces()) return append.done(result);
    const auto self = kept(this);
    const std::uint64_t committed_ns = core_.now_ns();
    append.done(result);
    trace(append, result, committed_ns);
}

void PartitionAppender::trace(const PendingAppend& append, const AppendResult& result,
                              std::uint64_t committed_ns) {
    if (result.outcome != AppendOutcome::kAppended || !core_.traces()) return;
    core_.member->trace().answered({.topic = partition_.place().topic,
                                    .name = partition_.place().name,
                                    .partition = partition_.place().index,
                                    .first = result.base_offset,
                                    .records = append.batch.records,
                                    .bytes = append.batch.data.size(),
                                    .received_ns = append.began_ns,
                                    .committed_ns = committed_ns,
                                    .answered_ns = core_.now_ns()});
}

void PartitionAppender::space_is_gone() {
    if (core_.space(partition_.topic())) return;
    for (const std::uint64_t ticket : tickets_by_number(in_flight_)) {
        if (in_flight_.find(ticket) == nullptr) continue;  // An earlier callback has completed it.
        answer(*in_flight_.take(ticket),
               {.outcome = AppendOutcome::kFailed,
                .status = Error{Errc::kTimeout,
                                "the disk of the partition's leader is full; the batch will be "
                                "written when space is available"}});
    }
}

// --- waiting appends ---

void PartitionAppender::hold_back(PendingAppend&& append) {
    reached<"an append is held back">();
    core_.room.add(append.batch.data.size());
    ++core_.counters.appends_waited;
    const std::uint64_t number = append.number;
    if (append.deadline_ms == 0) {
        const std::uint64_t waited_ms = (core_.now_ns() - append.began_ns) / 1'000'000;
        append.deadline_ms = core_.loop.now_ms() + core_.options.patience_ms -
                             std::min(waited_ms, core_.options.patience_ms);
    }
    held_.emplace(number, std::move(append));
    watch_the_clock();
}

void PartitionAppender::release() {
    if (releasing_) return;
    releasing_ = true;
    while (!held_.empty() && !recompressor_.is_running() && !core_.is_closed) {
        auto first = held_.extract(held_.begin());
        const std::uint64_t number = first.key();
        core_.room.remove(first.mapped().batch.data.size());
        pass_on(partition_.topic(), std::move(first.mapped()));
        if (held_.contains(number)) break;
    }
    releasing_ = false;
}

void PartitionAppender::refuse(const PendingAppends& appends, const Error& error) {
    for (const auto& [number, append] : appends) {
        core_.room.remove(append.batch.data.size());
        answer(append, {.outcome = AppendOutcome::kFailed, .status = error});
    }
}

// The producer will repeat an append that timed out, and later appends must not overtake it.
void PartitionAppender::refuse_late() {
    if (recompressor_.is_running())
        return;  // The partition is making progress, which a retry would undo.
    if (held_.empty() || held_.begin()->second.deadline_ms > core_.loop.now_ms()) return;
    forwarder_.note_timeout();
    refuse(std::exchange(held_, {}),
           append_result({.outcome = cluster::AppendOutcome::kBusy}).status.error());
}

void PartitionAppender::watch_the_clock() {
    if (clock_ != 0 || (held_.empty() && transaction_waits_.is_idle())) return;
    clock_ = core_.loop.after_ms(kClockMs, [this] {
        clock_ = 0;
        refuse_late();
        transaction_waits_.poll();
        release();
        watch_the_clock();
    });
}

void PartitionAppender::close() {
    transaction_waits_.close();
    refuse(std::exchange(held_, {}), broker_closed());
    for (const std::uint64_t ticket : tickets_by_number(in_flight_)) {
        std::optional<PendingAppend> found = in_flight_.take(ticket);
        if (!found) continue;  // An earlier callback has completed it.
        answer(*found, {.outcome = AppendOutcome::kFailed, .status = broker_closed()});
    }
    forwarder_.close();
    core_.loop.cancel(std::exchange(clock_, 0));
}

}  // namespace walrus::broker
