// KnownTransactions: what the leader of a partition has learned from transaction coordinators.
//
// A batch is appended only while its transaction is known as open, and a marker that would end
// records only while its serial is the known one.  The rules are in walrus/spec/transactions.md.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "walrus/broker/partition/append.h"
#include "walrus/broker/transactions/transaction_queries.h"

namespace walrus::broker {

class ClusterPartition;

// A part of a ClusterPartition, for clusters that have coordinator logs.
class KnownTransactions {
public:
    KnownTransactions(Core& core, ClusterPartition& partition)
        : core_(core), partition_(partition) {}

    // Forgets everything if another broker may have led the partition.  `found` is its metadata.
    void note_metadata(const cluster::Topic* found);

    // Returns true if the transactional batch may be appended now.
    bool admits_batch(const PendingAppend& append) const;
    // Returns true if the marker may be appended now, and then admits no more batches of its
    // transaction.  The partition must have a ledger.
    bool admit_marker(const PendingAppend& append);
    // Asks the coordinator, and keeps the answer if it is still valid when it arrives.  An open
    // transaction that the coordinator does not know is aborted.
    void ask(const TransactionQueries::Query& query, TransactionQueries::Done done);

    // Appends the marker.  kNotInTransaction: it could end another transaction than its own.
    void end_transaction(const Marker& marker, AppendDone done);
    // Does the work of force_abort() for a producer with an open transaction here.
    void abort(cluster::ProducerId producer, std::uint16_t epoch,
               std::function<void(ErrorCode)> done);
    // Asks about the open transactions that the coordinator has not confirmed lately.
    void check_open();

private:
    struct Known {
        Marker marker;  // `commits` is valid only if the transaction is not open.
        bool is_open = false;
        std::string transactional_id = {};
        std::uint64_t confirmed_ms = 0;
    };
    using Ticket = std::pair<cluster::ProducerId, std::uint64_t>;

    // Returns true if the ledger has records of the producer without a marker, or is not loaded.
    bool may_be_open(cluster::ProducerId producer) const;
    // Returns true if the marker would end no records of another transaction.
    bool fits(const Marker& marker) const;
    void on_answer(const Ticket& ticket, const TransactionStateAnswer& answer,
                   const TransactionQueries::Done& done);
    void adopt(cluster::ProducerId producer, const TransactionStateAnswer& answer);
    // Makes the answers that are on their way to the producer invalid.
    void void_tickets(cluster::ProducerId producer);
    void append_marker(const Marker& marker, AppendDone done);

    Core& core_;
    ClusterPartition& partition_;
    std::optional<std::uint32_t> leader_epoch_;  // It is set while the last segment is led here.
    std::map<cluster::ProducerId, Known> known_;
    std::set<Ticket> tickets_;  // The queries whose answers are still valid.
    std::uint64_t last_ticket_ = 0;
};

}  // namespace walrus::broker
