// What a ClusterPartition does for transactions: who may write, markers, and reading what counts.
//
// Batches and markers are held against the metadata at the moment at which they get their offsets,
// so they stand in the log in the order in which the metadata allowed them.
#include <fmt/format.h>

#include <algorithm>

#include "walrus/base/defect.h"
#include "walrus/base/log.h"
#include "walrus/broker/mutants.h"
#include "walrus/broker/partition/partition.h"
#include "walrus/broker/transactions/implicit_adds.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::broker {

using cluster::ProducerStamp;

const records::TransactionLedger* ClusterPartition::ledger() const {
    const cluster::ProducerTable* const table =
        core_.member == nullptr ? nullptr : core_.member->producers(place_.topic);
    return table == nullptr ? nullptr : &table->transactions();
}

Result<std::vector<ProducerInfo>> ClusterPartition::producers() const {
    const records::TransactionLedger* const known = ledger();
    if (known == nullptr) return not_leader(place_.name);
    const cluster::Topic* const found = topic();
    if (found == nullptr) return no_topic(place_.name);
    const Offset end = high_watermark(*found);
    std::vector<ProducerInfo> all;
    for (const auto& [id, producer] : core_.member->producers(place_.topic)->producers()) {
        all.push_back({static_cast<std::int64_t>(id), producer.epoch,
                       static_cast<std::int32_t>((producer.next_sequence - 1) & INT32_MAX)});
        if (const auto open = known->open.find(id); open != known->open.end())
            all.back().transaction_from = open->second;
        // A batch that is still being replicated cannot be read.
        for (const auto& batch : producer.window)
            if (batch.offset < end) all.back().last_batch_offset = batch.offset;
    }
    return all;
}

// --- writing ---

// What is open here without the metadata knowing of it has lost its marker: with the end of a
// segment that promised less than the disk, or that an operator gave up.
std::optional<ProducerStamp> ClusterPartition::due_marker(cluster::ProducerId producer) const {
    const Transaction transaction = transaction_of(core_.state(), producer);
    const bool is_part = transaction.has(place_.topic);
    const bool is_due = is_part ? transaction.is_decided()
                                : ledger() != nullptr && ledger()->open.contains(producer);
    if (!is_due) return std::nullopt;
    const bool commits = is_part && (transaction.state == TransactionState::kCommitting ||
                                     mutant_on(Mutant::kAbortWritesCommitMarker));
    return ProducerStamp{
        producer, static_cast<std::uint16_t>(transaction.epoch | ProducerStamp::kTransactional),
        commits ? ProducerStamp::kCommitMarker : ProducerStamp::kAbortMarker};
}

AppendOutcome ClusterPartition::check_transaction(const ProducerStamp& stamp) const {
    if (stamp.is_marker())
        return due_marker(stamp.id) == stamp ? AppendOutcome::kAppended
                                             : AppendOutcome::kNotInTransaction;
    const Transaction transaction = transaction_of(core_.state(), stamp.id);
    if (stamp.bare_epoch() < transaction.epoch) return AppendOutcome::kProducerFenced;
    const bool is_in = transaction.accepts_batch(place_.topic, stamp.bare_epoch());
    return is_in ? AppendOutcome::kAppended : AppendOutcome::kNotInTransaction;
}

void ClusterPartition::request_addition(Append& append) {
    const ProducerStamp& stamp = append.batch.producer;
    if (!append.adds_partition || append.addition != nullptr || !stamp.is_transactional() ||
        !core_.has_transaction_version_2() ||
        check_transaction(stamp) != AppendOutcome::kNotInTransaction)
        return;
    append.addition = std::make_shared<std::optional<AppendResult>>();
    core_.implicit_adds->request(
        stamp, place_.topic,
        [self = kept(), addition = append.addition](const AppendResult& result) {
            *addition = result;
            self->release();
        });
}

bool ClusterPartition::await_addition(Append& append) {
    request_addition(append);
    if (append.addition == nullptr ||
        check_transaction(append.batch.producer) == AppendOutcome::kAppended)
        return true;
    const std::optional<AppendResult> result = *append.addition;
    if (result && result->outcome == AppendOutcome::kAppended) return true;
    if (!result) {
        hold_back(std::move(append));
        return false;
    }
    answer(append, *result);
    // The producer will send the batch again, and its later batches must not overtake it.
    if (!result->status) refuse_held(result->status.error());
    return false;
}

// The coordinator may have answered the client before this node has heard of it.
bool ClusterPartition::admit_transactional(Append& append) {
    const AppendOutcome outcome = check_transaction(append.batch.producer);
    if (outcome == AppendOutcome::kAppended) return true;
    if (append.number <= informed_until_ || append.batch.producer.is_marker()) {
        answer(append, {.outcome = outcome});
        return false;
    }
    hold_back(std::move(append));
    if (std::exchange(is_informing_, true)) return false;
    core_.member->read_barrier([self = kept(), until = last_number_](const Status& status) {
        self->is_informing_ = false;
        if (!status) return;
        self->informed_until_ = until;
        self->release();
    });
    return false;
}

void ClusterPartition::end_transaction(cluster::ProducerId producer, cluster::Index decided,
                                       AppendDone done) {
    if (const Status status = usable(); !status) return done({.status = status});
    if (core_.state().applied_index() < decided)
        return core_.member->read_barrier(
            [self = kept(), producer, done = std::move(done)](const Status& status) {
                status ? self->end_transaction(producer, 0, done) : done({.status = status});
            });
    const std::optional<ProducerStamp> stamp = due_marker(producer);
    if (!stamp) return done({.outcome = AppendOutcome::kNotInTransaction});
    std::string marker = records::marker_batch(
        static_cast<std::int64_t>(producer), static_cast<std::int16_t>(stamp->bare_epoch()),
        stamp->first_sequence == ProducerStamp::kCommitMarker,
        static_cast<std::int64_t>(core_.loop.wall_ms()));
    append_checked({.records = 1, .producer = *stamp, .data = Payload(std::move(marker))},
                   std::move(done));
}

void ClusterPartition::abort_orphans() {
    constexpr std::uint64_t kOrphansMs = 5'000;
    if (core_.loop.now_ms() < orphans_due_ms_) return;
    orphans_due_ms_ = core_.loop.now_ms() + kOrphansMs;
    for (const auto& [producer, first] : std::map(ledger()->open)) {
        if (transaction_of(core_.state(), producer).has(place_.topic)) continue;
        log(LogLevel::kWarn,
            fmt::format("aborting a hanging transaction in partition {}-{}: producer id {} opened "
                        "it at offset {}, but the coordinator does not know it; its marker was "
                        "probably lost in a power failure or an unclean seal",
                        place_.name, place_.index, producer, first.value));
        end_transaction(producer, 0, [](const AppendResult&) {});
    }
}

// --- reading ---

// The ledger has markers that are not committed yet; what they say is, in the metadata.
Result<Offset> ClusterPartition::stable_end(Offset end) {
    const records::TransactionLedger* const known = ledger();
    if (known == nullptr) return not_leader(place_.name);
    if (known->open.empty()) return end;
    const Offset stable = std::max(topic()->log_start_offset(), known->stable_end(end));
    abort_orphans();
    return stable;
}

void ClusterPartition::stable_offset(OffsetCallback done) {
    end_offset([self = kept(), done = std::move(done)](const Result<Offset>& end) {
        done(end ? self->stable_end(*end) : end);
    });
}

void ClusterPartition::fetch_committed(std::weak_ptr<const void> reader, Offset from,
                                       std::uint64_t max_bytes, FetchCallback done) {
    const cluster::Topic* const found = topic();
    const Offset end = usable(found) ? high_watermark(*found) : Offset{};
    // There are no records to be given.
    if (from >= end || from < found->log_start_offset() || defect_on(Defect::kDirtyRead) ||
        mutant_on(Mutant::kReadsPastStableOffset))
        return fetch_for(std::move(reader), from, max_bytes, std::move(done));
    const Result<Offset> stable = stable_end(end);
    if (!stable) return answer_fetch(stable.error(), done);
    if (from >= *stable) return answer_fetch(Batches{}, done);
    if (answer_from_tail(from, *stable, max_bytes, done)) return;

    auto on_read = [self = kept(), reader, stable = *stable,
                    done = std::move(done)](Result<Batches> batches) {
        if (reader.expired()) return;
        if (batches)
            std::erase_if(*batches, [&](const auto& batch) { return batch.offset >= stable; });
        if (!batches || !AbortSearch::is_needed(*batches))
            return self->answer_fetch(std::move(batches), done);
        self->add_aborted(*std::move(batches), [reader, done](FetchedBatches fetched) {
            if (!reader.expired()) done(std::move(fetched));
        });
    };
    read_for_consumer(core_, {place_.topic, from, max_bytes, reader}, std::move(on_read));
}

void ClusterPartition::add_aborted(Batches batches, FetchCallback done) {
    // Of a later reign, perhaps, which has not got the marker that the earlier one had.
    const records::TransactionLedger* const known = ledger();
    const Offset end = batches.back().offset + batches.back().records;
    if (known == nullptr || known->stable_end(end) < end)
        return answer_fetch(not_leader(place_.name), done);
    if (aborts_ == nullptr) aborts_ = std::make_shared<AbortSearch>(core_, place_.topic);
    aborts_->find(
        *known, batches,
        [self = kept(), batches, done = std::move(done)](Result<AbortSearch::Aborted> aborted) {
            if (!aborted) return self->answer_fetch(aborted.error(), done);
            self->answer_fetch(batches, done, *std::move(aborted));
        });
}

}  // namespace walrus::broker
