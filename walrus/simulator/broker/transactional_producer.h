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
    using Coordinator = broker::TransactionCoordinator;
    using Operation = std::function<void(Coordinator&, const Coordinator::Done&)>;
    struct Response {
        ErrorCode error = ErrorCode::kNone;
        broker::Transactor who = {};
        bool has_version_2 = false;
    };
    struct Request {
        std::string_view name;
        Operation operation;
        std::function<void(const Response&)> on_success;
        bool commits = false;
    };

    // Sends the request to the coordinator until it succeeds.  Stops the producer if it is
    // rejected.
    void send(const Request& request);
    void on_response(const Request& request, const Response& response, bool was_fenced);
    // Runs `step` after a short pause, or sometimes after one that exceeds the transaction timeout.
    void think(void (TransactionalProducer::*step)());

    // Continues under a new producer id or epoch.
    void adopt(const broker::Transactor& who);

    // The steps of a transaction, in order.
    void begin();
    void produce();
    void add_offsets();
    void end();
    void on_produced(const broker::AppendResult& result, bool was_fenced);

    SimContext& context_;
    TransactionChecker& checker_;
    std::deque<CheckedPartition>& partitions_;
    ClientConnection coordinator_;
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
