#include "walrus/broker/partition/transaction_waits.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "walrus/broker/partition/partition.h"
#include "walrus/broker/transactions/implicit_adds.h"
#include "walrus/broker/transactions/transaction.h"

namespace walrus::broker {
namespace {

Error transaction_unconfirmed() {
    return {Errc::kBusy,
            "cannot confirm the batch's transaction, because the transaction coordinator does not "
            "respond; nothing was appended, so retry"};
}

// Returns nothing if the transaction has the batch's partition, or if the batch should be repeated.
std::optional<AppendOutcome> rejection_by(const TransactionStateAnswer& answer,
                                          const PendingAppend& append, cluster::TopicId partition) {
    const auto error = static_cast<ErrorCode>(answer.error_code);
    if (error == ErrorCode::kInvalidCommitOffsetSize) return AppendOutcome::kNotInTransaction;
    if (!answer.is_conclusive()) return std::nullopt;
    // Clients recover from an expired transactional id, but not from an invalid state.
    if (error == ErrorCode::kInvalidProducerIdMapping)
        return append.is_from_client ? AppendOutcome::kInvalidProducerIdMapping
                                     : AppendOutcome::kNotInTransaction;
    const std::uint16_t epoch = append.batch.producer.bare_epoch();
    if (epoch < answer.epoch) return AppendOutcome::kProducerFenced;
    if (error == ErrorCode::kConcurrentTransactions) return std::nullopt;
    if (epoch == answer.epoch && answer.state == TransactionState::kOngoing &&
        std::ranges::binary_search(answer.partitions, partition))
        return std::nullopt;
    return AppendOutcome::kNotInTransaction;
}

}  // namespace

// A former leader asks too before it forwards a batch, because only it knows the request's
// transactional id and version.
bool TransactionWaits::needs_addition(const PendingAppend& append) const {
    const cluster::ProducerStamp& stamp = append.batch.producer;
    if (!stamp.is_transactional() || stamp.is_marker()) return false;
    if (core_.has_coordinator_logs())
        return !append.has_asked_coordinator &&
               !appender_.partition().known_transactions().admits_batch(append);
    return append.batch.restarts_sequence && !append.has_asked_coordinator &&
           appender_.partition().transactions().check(append.batch.producer) ==
               AppendOutcome::kNotInTransaction;
}

// If the coordinator rejects the producer, admit() finds the reason in the metadata.  This wait
// needs no timer, because ImplicitAdds has one for all partitions of a request.
void TransactionWaits::await_addition(PendingAppend&& append) {
    if (core_.has_coordinator_logs()) return ask_coordinator(std::move(append));
    const cluster::ProducerStamp stamp = append.batch.producer;
    append.has_asked_coordinator = true;
    const std::uint64_t id = set_aside(std::move(append));
    core_.implicit_adds->request(
        stamp, appender_.partition().place().topic,
        [self = appender_.kept(this), stamp, id](const AppendResult& result) {
            self->end_wait(stamp.id, id, result.status);
        });
}

void TransactionWaits::ask_coordinator(PendingAppend&& append) {
    using enum TransactionStateCall::Action;
    const cluster::ProducerStamp stamp = append.batch.producer;
    const TransactionQueries::Query query{append.batch.restarts_sequence ? kAdd : kRead, stamp.id,
                                          stamp.bare_epoch(), append.transactional_id};
    const bool is_late =
        (core_.now_ns() - append.began_ns) / 1'000'000 >= core_.options.patience_ms;
    const std::uint64_t number = append.number;
    append.has_asked_coordinator = true;
    const std::uint64_t id = set_aside(std::move(append));
    if (is_late) return end_wait(stamp.id, id, transaction_unconfirmed());
    auto on_answer = [self = appender_.kept(this), stamp, id,
                      number](const TransactionStateAnswer& answer) {
        const auto wait = self->waits_.find(stamp.id);
        if (wait == self->waits_.end() || wait->second.id != id) return;
        PendingAppend& asking = wait->second.appends.at(number);
        asking.rejection = rejection_by(answer, asking, self->appender_.partition().place().topic);
        const bool is_settled = asking.rejection || answer.error_code == 0;
        self->end_wait(stamp.id, id, is_settled ? Status() : transaction_unconfirmed());
    };
    appender_.partition().known_transactions().ask(query, std::move(on_answer));
}

// The coordinator may have responded to the client before this broker has applied the change.
bool TransactionWaits::admit(PendingAppend& append) {
    ClusterPartition& partition = appender_.partition();
    const AppendOutcome outcome = core_.has_seen_logs
                                      ? AppendOutcome::kFailed
                                      : partition.transactions().check(append.batch.producer);
    if (core_.has_coordinator_logs()) {
        const bool is_marker = append.batch.producer.is_marker();
        if (partition.ledger() == nullptr)
            appender_.hold_back(std::move(append));
        else if (is_marker ? partition.known_transactions().admit_marker(append)
                           : partition.known_transactions().admits_batch(append))
            return true;
        else if (is_marker)
            appender_.answer(append, {.outcome = AppendOutcome::kNotInTransaction});
        else
            ask_coordinator(std::move(append));
        return false;
    }
    if (outcome == AppendOutcome::kAppended) return true;
    if (append.number <= informed_until_ || append.batch.producer.is_marker()) {
        appender_.complete(std::move(append), {.outcome = outcome});
        return false;
    }
    const cluster::ProducerId producer = append.batch.producer.id;
    const std::uint64_t id = set_aside(std::move(append));
    appender_.watch_the_clock();
    core_.member->read_barrier([self = appender_.kept(this), producer, id,
                                until = appender_.last_number()](const Status& status) {
        if (!status) return self->end_wait(producer, id, transaction_unconfirmed());
        self->informed_until_ = std::max(self->informed_until_, until);
        self->end_wait(producer, id, {});
    });
    return false;
}

std::uint64_t TransactionWaits::set_aside(PendingAppend&& append) {
    core_.room.add(append.batch.data.size());
    ++core_.counters.appends_waited;
    Wait& wait = waits_[append.batch.producer.id];
    if (wait.id == 0) wait = {++last_wait_id_, core_.loop.now_ms() + core_.options.patience_ms};
    const std::uint64_t number = append.number;
    wait.appends.emplace(number, std::move(append));
    return wait.id;
}

void TransactionWaits::end_wait(cluster::ProducerId producer, std::uint64_t id,
                                const Status& status) {
    const auto wait = waits_.find(producer);
    if (wait == waits_.end() || wait->second.id != id) return;
    PendingAppends appends = std::move(waits_.extract(wait).mapped().appends);
    if (!status) {
        // The producer will send the first batch again, and its later ones must not overtake it.
        PendingAppends& held = appender_.held();
        for (auto at = held.begin(); at != held.end();) {
            const auto each = at++;
            const cluster::ProducerStamp& stamp = each->second.batch.producer;
            if (stamp.id == producer && !stamp.is_marker()) appends.insert(held.extract(each));
        }
        return appender_.refuse(appends, status.error());
    }
    // An expired deadline would fail the held appends of other producers too.
    for (auto& [number, append] : appends)
        append.deadline_ms = core_.loop.now_ms() + core_.options.patience_ms;
    appender_.held().merge(appends);
    appender_.release();
    appender_.watch_the_clock();
}

void TransactionWaits::poll() {
    const auto is_admitted = [&](const PendingAppends::value_type& entry) {
        return !core_.has_coordinator_logs() &&
               appender_.partition().transactions().check(entry.second.batch.producer) ==
                   AppendOutcome::kAppended;
    };
    for (auto at = waits_.begin(); at != waits_.end();) {
        const cluster::ProducerId producer = at->first;
        const Wait& wait = at->second;
        if (std::ranges::all_of(wait.appends, is_admitted))
            end_wait(producer, wait.id, {});
        else if (wait.deadline_ms <= core_.loop.now_ms())
            end_wait(producer, wait.id, transaction_unconfirmed());
        at = waits_.upper_bound(producer);
    }
}

void TransactionWaits::close() {
    for (auto& [producer, wait] : std::exchange(waits_, {})) appender_.held().merge(wait.appends);
}

}  // namespace walrus::broker
