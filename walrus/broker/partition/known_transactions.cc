#include "walrus/broker/partition/known_transactions.h"

#include <algorithm>

#include "walrus/base/coverage_mark.h"
#include "walrus/broker/mutants.h"
#include "walrus/broker/partition/partition.h"

namespace walrus::broker {
namespace {

// The serial of the marker for records that belong to no transaction of the coordinator.
constexpr std::uint64_t kOrphanSerial = UINT64_MAX;
// Only an unclean seal of its coordinator log can take away a confirmed transaction.
constexpr std::uint64_t kConfirmedForMs = 30'000;

}  // namespace

void KnownTransactions::note_metadata(const cluster::Topic* found) {
    std::optional<std::uint32_t> epoch;
    if (found != nullptr && found->last().leader == core_.member->self())
        epoch = found->last().leader_epoch;
    if (std::exchange(leader_epoch_, epoch) == epoch) return;
    known_.clear();
    tickets_.clear();
}

bool KnownTransactions::may_be_open(cluster::ProducerId producer) const {
    const records::TransactionLedger* const ledger = partition_.ledger();
    return ledger == nullptr || ledger->open.contains(producer);
}

// --- admitting ---

bool KnownTransactions::admits_batch(const PendingAppend& append) const {
    const auto found = known_.find(append.batch.producer.id);
    if (found == known_.end()) return false;
    const Known& known = found->second;
    return known.is_open && known.marker.epoch == append.batch.producer.bare_epoch() &&
           (append.transactional_id.empty() || append.transactional_id == known.transactional_id);
}

bool KnownTransactions::fits(const Marker& marker) const {
    const auto found = known_.find(marker.producer);
    return (found != known_.end() && found->second.marker.serial == marker.serial) ||
           !may_be_open(marker.producer) || mutant_on(Mutant::kMarkerEndsAnyTransaction);
}

bool KnownTransactions::admit_marker(const PendingAppend& append) {
    const cluster::ProducerStamp& stamp = append.batch.producer;
    const Marker marker{stamp.id, stamp.bare_epoch(), append.serial,
                        stamp.first_sequence == cluster::ProducerStamp::kCommitMarker};
    if (!fits(marker)) return false;
    void_tickets(marker.producer);
    if (const auto found = known_.find(marker.producer);
        found != known_.end() && found->second.marker.serial == marker.serial)
        found->second = {marker};
    return true;
}

// --- asking ---

void KnownTransactions::void_tickets(cluster::ProducerId producer) {
    tickets_.erase(tickets_.lower_bound({producer, 0}),
                   tickets_.upper_bound({producer, UINT64_MAX}));
}

void KnownTransactions::ask(const TransactionQueries::Query& query, TransactionQueries::Done done) {
    const Ticket ticket(query.producer, ++last_ticket_);
    if (leader_epoch_) tickets_.insert(ticket);
    core_.transaction_queries->ask(
        query, partition_.place().topic,
        [this, kept = partition_.kept(), ticket, is_by_producer = query.transactional_id.empty(),
         done = std::move(done)](const TransactionStateAnswer& answer) {
            // An id with another producer id tells nothing about this producer.
            if (!answer.is_conclusive() || (answer.transactional_id.empty() && !is_by_producer))
                tickets_.erase(ticket);
            on_answer(ticket, answer, done);
        });
}

// A deposed leader can have records of a transaction that its successor has ended.  It must not
// take them for those of a later transaction, because its readers believe uncommitted markers.
void KnownTransactions::on_answer(const Ticket& ticket, const TransactionStateAnswer& answer,
                                  const TransactionQueries::Done& done) {
    const auto conclude = [this, kept = partition_.kept(), ticket, answer, done](bool is_leader) {
        if (tickets_.erase(ticket) > 0 && is_leader && partition_.ledger() != nullptr)
            adopt(ticket.first, answer);
        done(answer);
    };
    if (!tickets_.contains(ticket) || !partition_.usable()) return conclude(false);
    if (fits({.producer = ticket.first, .serial = answer.serial})) return conclude(true);
    reached<"a leader asks about records that it has taken over">();
    core_.member->confirm_read(partition_.place().topic, [conclude](const cluster::ReadDone& read) {
        conclude(read.confirmed);
    });
}

void KnownTransactions::adopt(cluster::ProducerId producer, const TransactionStateAnswer& answer) {
    void_tickets(producer);
    const bool is_part = std::ranges::binary_search(answer.partitions, partition_.place().topic);
    const bool is_open = is_part && answer.state == TransactionState::kOngoing;
    if (!is_open && !may_be_open(producer)) {
        known_.erase(producer);
        return;
    }
    const Marker marker{producer, answer.epoch, is_part ? answer.serial : kOrphanSerial,
                        is_part && answer.state == TransactionState::kCommitting};
    known_[producer] = {marker, is_open, answer.transactional_id, core_.loop.now_ms()};
    if (is_part) return;
    partition_.transactions().log_orphan(producer);
    append_marker(marker, [](const AppendResult&) {});
}

void KnownTransactions::check_open() {
    for (const auto& [producer, first] : partition_.ledger()->open) {
        const auto found = known_.find(producer);
        if (found != known_.end() &&
            core_.loop.now_ms() < found->second.confirmed_ms + kConfirmedForMs &&
            found->second.marker.serial != kOrphanSerial)
            continue;
        ask({.producer = producer}, [](const TransactionStateAnswer&) {});
    }
}

// --- markers ---

void KnownTransactions::append_marker(const Marker& marker, AppendDone done) {
    auto on_appended = [this, kept = partition_.kept(), marker,
                        done = std::move(done)](const AppendResult& result) {
        const auto found = known_.find(marker.producer);
        if (result.outcome == AppendOutcome::kAppended && found != known_.end() &&
            found->second.marker.serial == marker.serial)
            known_.erase(found);
        done(result);
    };
    partition_.transactions().append_marker(marker, std::move(on_appended));
}

void KnownTransactions::end_transaction(const Marker& marker, AppendDone done) {
    if (const Status status = partition_.usable(); !status) return done({.status = status});
    if (!core_.has_coordinator_logs()) return done({.outcome = AppendOutcome::kNotInTransaction});
    if (fits(marker)) return append_marker(marker, std::move(done));
    ask({.producer = marker.producer},
        [this, marker, done = std::move(done)](const TransactionStateAnswer&) {
            append_marker(marker, done);
        });
}

void KnownTransactions::abort(cluster::ProducerId producer, std::uint16_t epoch,
                              std::function<void(ErrorCode)> done) {
    const auto on_answer = [this, producer,
                            done = std::move(done)](const TransactionStateAnswer& answer) {
        const auto error = static_cast<ErrorCode>(answer.error_code);
        if (error == ErrorCode::kInvalidTxnState || error == ErrorCode::kInvalidProducerEpoch)
            return done(error);
        const bool is_part = !answer.partitions.empty();
        if (!answer.is_conclusive()) return done(ErrorCode::kNotLeaderOrFollower);
        // The marker of adopt() or of the coordinator may come first, and this one then waits for
        // it to be committed.
        append_marker({producer, answer.epoch, is_part ? answer.serial : kOrphanSerial, false},
                      [done](const AppendResult& result) {
                          done(result.outcome == AppendOutcome::kAppended
                                   ? ErrorCode::kNone
                                   : ErrorCode::kNotLeaderOrFollower);
                      });
    };
    ask({TransactionStateCall::Action::kAbort, producer, epoch}, on_answer);
}

}  // namespace walrus::broker
