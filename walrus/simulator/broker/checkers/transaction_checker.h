// TransactionChecker: checks the fencing and the committed offsets of one transactional id.
//
// RecordChecker checks the records of its transactions.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "walrus/broker/transactions/transaction_types.h"
#include "walrus/simulator/broker/checkers/record_checker.h"

namespace walrus::broker_sim {

// A transaction that commits offsets stores its own number as the offset of kOffsetPartitions
// partitions, for the group that has the name of the transactional id.
class TransactionChecker {
public:
    static constexpr std::int32_t kOffsetPartitions = 2;

    TransactionChecker(BrokerCluster& cluster, std::string transactional_id, std::string topic);

    const std::string& transactional_id() const { return transactional_id_; }
    const std::string& topic() const { return topic_; }

    // Records a successful InitProducerId, and checks that no other one had the same result.
    void on_initialized(const broker::Transactor& who);
    // Returns true if a newer producer has been initialized.  Nothing that `who` sends from now on
    // may take effect.
    bool is_fenced(const broker::Transactor& who) const;

    std::shared_ptr<TransactionOutcome> begin_transaction();
    // The coordinator has accepted the offsets of the transaction.
    void on_offsets_added(const std::shared_ptr<TransactionOutcome>& transaction);
    // Checks the offsets that the current coordinator would return for a stable OffsetFetch.
    // Returns false if it would return an error.
    bool check_offsets();
    // Checks that a checkpoint with this committed offset has the records of the same transactions.
    void check_restored(std::uint64_t offset, const TransactionFates& fates);
    // Returns true if the coordinator has no unfinished transaction of this id.
    bool has_ended();

private:
    using ProducerEpoch = std::pair<std::int64_t, std::int16_t>;

    BrokerCluster& cluster_;
    SimContext& context_;
    const std::string transactional_id_;
    const std::string topic_;
    std::set<ProducerEpoch> initialized_;
    std::uint64_t transactions_ = 0;
    std::map<std::uint64_t, std::shared_ptr<TransactionOutcome>> with_offsets_;  // By number.
};

}  // namespace walrus::broker_sim
