// TransactionalProducer: one instance of an application that writes transactions.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "walrus/simulator/broker/checked_partition.h"
#include "walrus/simulator/broker/checkers/transaction_checker.h"

namespace walrus::broker_sim {

// Commits and aborts random transactions until it is fenced or stopped.  It does not notice a
// successor with the same transactional id, so it becomes a zombie when one starts.
class TransactionalProducer {
public:
    static constexpr std::int64_t kTransactionTimeoutMs = 2'500;

    // Starts with InitProducerId.
    TransactionalProducer(BrokerCluster& cluster, TransactionChecker& checker,
                          std::deque<CheckedPartition>& partitions);

    // Sends no further request, and leaves an open transaction to time out.
    void crash() { has_stopped_ = true; }
    bool has_stopped() const { return has_stopped_; }
    // Returns true if no request is in flight or waits for a retry.
    bool is_idle() const;

private:
    // Sends the request to the coordinator until it succeeds.  Stops the producer if it is
    // rejected.
    template <class Request>
    void send(const Request& request, const SendOptions& options,
              const std::function<void(const ResponseOf<Request>&)>& on_success,
              bool commits = false);
    // Checks a final response.  Returns true if the request has succeeded.
    bool check_response(std::string_view api, ErrorCode error, bool was_fenced, bool commits);
    // Returns the versions of EndTxn and TxnOffsetCommit that belong to the producer's protocol.
    SendOptions protocol_versions() const {
        return uses_version_2_ ? SendOptions{5} : SendOptions{0, 4};
    }
    // Runs `step` after a short pause, or sometimes after one that exceeds the transaction timeout.
    void think(void (TransactionalProducer::*step)());

    // Continues under a new producer id or epoch.
    void adopt(const broker::Transactor& who);

    // The steps of a transaction, in order.
    void begin();
    void produce();
    void add_offsets();
    void end();
    void on_produced(const ProduceResult& result, bool was_fenced);

    BrokerCluster& cluster_;
    SimContext& context_;
    TransactionChecker& checker_;
    std::deque<CheckedPartition>& partitions_;
    ClientConnection coordinator_;
    ClientConnection group_coordinator_{cluster_};
    std::deque<PartitionWriter> writers_;  // One for each of `partitions_`.
    broker::Transactor who_;
    std::shared_ptr<TransactionOutcome> transaction_;
    std::vector<std::size_t> added_;  // The partitions of the transaction.
    bool uses_version_2_ = false;     // Of the transaction protocol (KIP-890).
    bool will_commit_ = false;
    std::size_t unacknowledged_ = 0;  // Batches.
    bool is_waiting_ = false;         // For the coordinator.
    bool has_stopped_ = false;
};

}  // namespace walrus::broker_sim
