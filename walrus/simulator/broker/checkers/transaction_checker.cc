#include "walrus/simulator/broker/checkers/transaction_checker.h"

namespace walrus::broker_sim {

TransactionChecker::TransactionChecker(BrokerCluster& cluster, std::string transactional_id,
                                       std::string topic)
    : cluster_(cluster),
      context_(cluster.context()),
      transactional_id_(std::move(transactional_id)),
      topic_(std::move(topic)) {}

void TransactionChecker::on_initialized(const broker::Transactor& who) {
    if (!initialized_.emplace(who.producer, who.epoch).second)
        context_.fail("zombie-not-fenced", "two producers of '{}' got producer id {} and epoch {}",
                      transactional_id_, who.producer, who.epoch);
}

bool TransactionChecker::is_fenced(const broker::Transactor& who) const {
    return !initialized_.empty() && ProducerEpoch(who.producer, who.epoch) < *initialized_.rbegin();
}

std::shared_ptr<TransactionOutcome> TransactionChecker::begin_transaction() {
    return std::make_shared<TransactionOutcome>(TransactionOutcome{++transactions_});
}

void TransactionChecker::on_offsets_added(const std::shared_ptr<TransactionOutcome>& transaction) {
    with_offsets_[transaction->number] = transaction;
}

// The transactions of one id commit in the order of their numbers.
bool TransactionChecker::check_offsets() {
    BrokerHost* const host = cluster_.coordinator(transactional_id_);
    if (host == nullptr) return false;
    const auto unstable = host->broker().offsets().unstable(transactional_id_);
    // A group that has never had offsets may have no coordinator log.
    if (!unstable) return with_offsets_.empty();
    if (!unstable->empty()) return false;
    const auto offset_of = [&](std::int32_t partition) -> std::uint64_t {
        const auto found = host->broker().offsets().committed(transactional_id_, topic_, partition);
        return found ? found->offset.value : 0;
    };
    const std::uint64_t offset = offset_of(0);
    for (std::int32_t partition = 1; partition < kOffsetPartitions; ++partition)
        if (offset_of(partition) != offset)
            context_.fail("atomicity", "'{}' has the offsets of the transactions {} and {}",
                          transactional_id_, offset, offset_of(partition));
    if (offset != 0) {
        const auto writer = with_offsets_.find(offset);
        if (writer == with_offsets_.end() || writer->second->commit_requests == 0)
            context_.fail("atomicity", "'{}' has the offsets of the open or aborted transaction {}",
                          transactional_id_, offset);
        else
            writer->second->is_committed = true;
        context_.count("transactional offsets read");
    }
    for (auto later = with_offsets_.upper_bound(offset); later != with_offsets_.end(); ++later)
        if (later->second->is_committed)
            context_.fail("atomicity", "'{}' committed transaction {}, but has the offsets of {}",
                          transactional_id_, later->first, offset);
    return true;
}

void TransactionChecker::check_restored(std::uint64_t offset, const TransactionFates& fates) {
    for (auto at = with_offsets_.lower_bound(offset); at != with_offsets_.end(); ++at) {
        const auto fate = fates.find(at->second.get());
        if (fate == fates.end()) continue;
        if (at->first == offset ? fate->second.has_absent : fate->second.has_present)
            context_.fail("checkpoint-atomicity",
                          "a checkpoint has the offsets of transaction {} of '{}', which the "
                          "records of transaction {} contradict",
                          offset, transactional_id_, at->first);
    }
}

bool TransactionChecker::has_ended() {
    BrokerHost* const host = cluster_.coordinator(transactional_id_);
    if (host == nullptr) return false;
    const auto described = host->broker().transactions()->describe(transactional_id_);
    return !described || !described->began_ms;
}

}  // namespace walrus::broker_sim
