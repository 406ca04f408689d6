#include "walrus/broker/partition/partition_transactions.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/base/log.h"
#include "walrus/broker/mutants.h"
#include "walrus/broker/partition/partition.h"
#include "walrus/broker/transactions/await_metadata.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::broker {

using cluster::ProducerStamp;

Result<std::vector<ProducerInfo>> PartitionTransactions::producers() const {
    const cluster::Topic* const found = partition_.topic();
    if (found == nullptr) return not_leader(partition_.place().name);
    const cluster::ProducerTable* const table = core_.leads(*found)
                                                    ? core_.member->producers(found->id)
                                                    : core_.member->replica_producers(*found);
    if (table == nullptr) return not_leader(partition_.place().name);
    const records::TransactionLedger* const known = &table->transactions();
    const Offset end = partition_.high_watermark(*found);
    std::vector<ProducerInfo> all;
    for (const auto& [id, producer] : table->producers()) {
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
std::optional<ProducerStamp> PartitionTransactions::due_marker(cluster::ProducerId producer) const {
    const Transaction transaction =
        transaction_of(*core_.member, producer, partition_.place().topic);
    const bool is_part = transaction.has(partition_.place().topic);
    const bool is_due =
        is_part ? transaction.is_decided()
                : partition_.ledger() != nullptr && partition_.ledger()->open.contains(producer);
    if (!is_due) return std::nullopt;
    const bool commits = is_part && (transaction.state == TransactionState::kCommitting ||
                                     mutant_on(Mutant::kAbortWritesCommitMarker));
    return ProducerStamp{
        producer, static_cast<std::uint16_t>(transaction.epoch | ProducerStamp::kTransactional),
        commits ? ProducerStamp::kCommitMarker : ProducerStamp::kAbortMarker};
}

// A shard reads transactions from the main loop's metadata, which can be ahead of its own.  If a
// later leader has ended a transaction there, a marker from that metadata could contradict the real
// one, and reads would believe it although it is never committed.
bool PartitionTransactions::has_successor() const {
    const cluster::SegmentNumber known = partition_.topic()->last().number;
    const member::LockedNotes main = core_.member->lock_notes();
    const cluster::Topic* const latest = main.partition(partition_.place().topic);
    return latest == nullptr ||
           std::any_of(latest->segments.upper_bound(known), latest->segments.end(),
                       [&](const auto& each) { return each.second.leader.node != core_.self(); });
}

AppendOutcome PartitionTransactions::check(const ProducerStamp& stamp) const {
    if (stamp.is_marker())
        return due_marker(stamp.id) == stamp ? AppendOutcome::kAppended
                                             : AppendOutcome::kNotInTransaction;
    const Transaction transaction =
        transaction_of(*core_.member, stamp.id, partition_.place().topic);
    if (stamp.bare_epoch() < transaction.epoch) return AppendOutcome::kProducerFenced;
    const bool is_in = transaction.accepts_batch(partition_.place().topic, stamp.bare_epoch());
    return is_in ? AppendOutcome::kAppended : AppendOutcome::kNotInTransaction;
}

void PartitionTransactions::end_transaction(cluster::ProducerId producer, cluster::Index decided,
                                            AppendDone done) {
    if (const Status status = partition_.usable(); !status) return done({.status = status});
    const auto is_decided = [&core = core_, decided] {
        return core.member->lock_notes().applied_index() >= decided;
    };
    if (!is_decided())
        return await_metadata(
            core_, is_decided,
            [self = partition_.kept(), producer, done = std::move(done)](const Status& status) {
                status ? self->end_transaction(producer, 0, done) : done({.status = status});
            });
    const std::optional<ProducerStamp> stamp = due_marker(producer);
    if (has_successor()) return done({.status = not_leader(partition_.place().name)});
    if (!stamp || core_.has_coordinator_logs())
        return done({.outcome = AppendOutcome::kNotInTransaction});
    append_marker({.producer = producer,
                   .epoch = stamp->bare_epoch(),
                   .commits = stamp->first_sequence == ProducerStamp::kCommitMarker},
                  std::move(done));
}

void PartitionTransactions::append_marker(const Marker& marker, AppendDone done) {
    const bool commits =
        marker.commits || (marker.serial != 0 && mutant_on(Mutant::kAbortWritesCommitMarker));
    const ProducerStamp stamp{
        marker.producer, static_cast<std::uint16_t>(marker.epoch | ProducerStamp::kTransactional),
        commits ? ProducerStamp::kCommitMarker : ProducerStamp::kAbortMarker};
    std::string batch = records::marker_batch(static_cast<std::int64_t>(marker.producer),
                                              static_cast<std::int16_t>(marker.epoch), commits,
                                              static_cast<std::int64_t>(core_.loop.wall_ms()));
    partition_.appender_.append_checked(
        {.records = 1, .producer = stamp, .data = Payload(std::move(batch))}, std::move(done),
        marker.serial);
}

void PartitionTransactions::abort_orphans() {
    constexpr std::uint64_t kOrphansMs = 5'000;
    if (core_.loop.now_ms() < orphans_due_ms_) return;
    orphans_due_ms_ = core_.loop.now_ms() + kOrphansMs;
    if (core_.has_coordinator_logs()) return partition_.known_transactions().check_open();
    for (const auto& [producer, first] : std::map(partition_.ledger()->open)) {
        if (transaction_of(*core_.member, producer, partition_.place().topic)
                .has(partition_.place().topic))
            continue;
        if (has_successor() || core_.has_coordinator_logs()) return;
        log_orphan(producer);
        end_transaction(producer, 0, [](const AppendResult&) {});
    }
}

void PartitionTransactions::log_orphan(cluster::ProducerId producer) const {
    const auto first = partition_.ledger()->open.find(producer);
    if (first == partition_.ledger()->open.end()) return;
    log(LogLevel::kWarn,
        fmt::format("aborting a hanging transaction in partition {}-{}: producer id {} opened "
                    "it at offset {}, but the coordinator does not know it; its marker was "
                    "probably lost in a power failure or an unclean seal",
                    partition_.place().name, partition_.place().index, producer,
                    first->second.value));
}

// --- reading ---

// The ledger has markers that are not committed yet; what they say is, in the metadata.
Result<Offset> PartitionTransactions::stable_end(Offset end) {
    const records::TransactionLedger* const known = partition_.ledger();
    if (known == nullptr) return not_leader(partition_.place().name);
    if (known->open.empty()) return end;
    const Offset stable = std::max(partition_.topic()->log_start_offset(), known->stable_end(end));
    abort_orphans();
    return stable;
}

}  // namespace walrus::broker
