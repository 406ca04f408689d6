// The part of PartitionAppender that holds transactional batches until their transaction is known.
#include <algorithm>
#include <utility>

#include "walrus/broker/partition/partition.h"
#include "walrus/broker/partition/partition_appender.h"
#include "walrus/broker/transactions/implicit_adds.h"
#include "walrus/broker/transactions/transaction.h"

namespace walrus::broker {
namespace {

Error transaction_unconfirmed() {
    return {Errc::kBusy,
            "cannot confirm the batch's transaction, because the transaction coordinator does not "
            "respond; nothing was appended, so retry"};
}

}  // namespace

bool PartitionAppender::needs_addition(const Append& append) const {
    return append.batch.restarts_sequence && !append.has_asked_coordinator &&
           partition_.transactions().check(append.batch.producer) ==
               AppendOutcome::kNotInTransaction;
}

// If the coordinator rejects the producer, admit_transactional() finds the reason in the metadata.
void PartitionAppender::await_addition(Append&& append) {
    const cluster::ProducerStamp stamp = append.batch.producer;
    append.has_asked_coordinator = true;
    const std::uint64_t id = set_aside(std::move(append));
    core_.implicit_adds->request(stamp, partition_.place().topic,
                                 [self = kept(), stamp, id](const AppendResult& result) {
                                     self->end_wait(stamp.id, id, result.status);
                                 });
}

// The coordinator may have responded to the client before this broker has applied the change.
bool PartitionAppender::admit_transactional(Append& append) {
    const AppendOutcome outcome = partition_.transactions().check(append.batch.producer);
    if (outcome == AppendOutcome::kAppended) return true;
    if (append.number <= informed_until_ || append.batch.producer.is_marker()) {
        complete(std::move(append), {.outcome = outcome});
        return false;
    }
    const cluster::ProducerId producer = append.batch.producer.id;
    const std::uint64_t id = set_aside(std::move(append));
    core_.member->read_barrier(
        [self = kept(), producer, id, until = last_number_](const Status& status) {
            if (!status) return self->end_wait(producer, id, transaction_unconfirmed());
            self->informed_until_ = std::max(self->informed_until_, until);
            self->end_wait(producer, id, {});
        });
    return false;
}

std::uint64_t PartitionAppender::set_aside(Append&& append) {
    core_.room.add(append.batch.data.size());
    ++core_.counters.appends_waited;
    TransactionWait& wait = transaction_waits_[append.batch.producer.id];
    if (wait.id == 0) wait = {++last_wait_id_, core_.loop.now_ms() + core_.options.patience_ms};
    const std::uint64_t number = append.number;
    wait.appends.emplace(number, std::move(append));
    watch_the_clock();
    return wait.id;
}

void PartitionAppender::end_wait(cluster::ProducerId producer, std::uint64_t id,
                                 const Status& status) {
    const auto wait = transaction_waits_.find(producer);
    if (wait == transaction_waits_.end() || wait->second.id != id) return;
    Appends appends = std::move(transaction_waits_.extract(wait).mapped().appends);
    if (!status) {
        // The producer will send the first batch again, and its later ones must not overtake it.
        for (auto at = held_.begin(); at != held_.end();) {
            const auto held = at++;
            const cluster::ProducerStamp& stamp = held->second.batch.producer;
            if (stamp.id == producer && !stamp.is_marker()) appends.insert(held_.extract(held));
        }
        return refuse(appends, status.error());
    }
    // An expired deadline would fail the held appends of other producers too.
    for (auto& [number, append] : appends)
        append.deadline_ms = core_.loop.now_ms() + core_.options.patience_ms;
    held_.merge(appends);
    release();
    watch_the_clock();
}

void PartitionAppender::poll_waits() {
    const auto is_admitted = [&](const Appends::value_type& entry) {
        return partition_.transactions().check(entry.second.batch.producer) ==
               AppendOutcome::kAppended;
    };
    for (auto at = transaction_waits_.begin(); at != transaction_waits_.end();) {
        const cluster::ProducerId producer = at->first;
        const TransactionWait& wait = at->second;
        if (std::ranges::all_of(wait.appends, is_admitted))
            end_wait(producer, wait.id, {});
        else if (wait.deadline_ms <= core_.loop.now_ms())
            end_wait(producer, wait.id, transaction_unconfirmed());
        at = transaction_waits_.upper_bound(producer);
    }
}

}  // namespace walrus::broker
