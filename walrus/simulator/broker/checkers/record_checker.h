// RecordChecker: compares what consumers read from one partition with what producers wrote.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/simulator/broker/partition_reader.h"

namespace walrus::broker_sim {

// What the clients know about one transaction.
struct TransactionOutcome {
    std::uint64_t number = 0;
    // Commit requests that were sent and not rejected for certain.  Without any, the transaction is
    // open or aborted.
    std::uint32_t commit_requests = 0;
    // The commit was acknowledged, or a client has seen one of its effects.
    bool is_committed = false;
};

// Whether a restored cluster has records of a transaction, and whether it lacks some.
struct TransactionFate {
    bool has_present = false;
    bool has_absent = false;
};
using TransactionFates = std::map<const TransactionOutcome*, TransactionFate>;

// Every fetch is checked by itself, so a fetch may race with a compaction.
class RecordChecker {
public:
    // A compacted partition has a `tombstone_retention_ms`, which is its delete.retention.ms.
    RecordChecker(SimContext& context, std::string name,
                  std::optional<std::uint64_t> tombstone_retention_ms);

    // Sends one batch through `writer` and records it.  Assigns the records' ids.  `transaction` is
    // null outside a transaction.
    void write(PartitionWriter& writer, std::vector<SimRecord> records,
               const std::shared_ptr<TransactionOutcome>& transaction, PartitionWriter::Done done);
    // Checks that the range has the records that it must have, at their offsets, and no others.
    void check(const FetchedRange& range);
    // Checks that no record of a committed transaction was missing from an earlier fetch.
    void check_hidden_records();
    // Checks the whole partition of a checkpoint, and adds what it shows of transactions to
    // `fates`.  It must have the records that were known to be committed before `began_ms`.
    void check_restored(const FetchedRange& range, std::uint64_t began_ms, TransactionFates& fates);
    // One past the last offset that is known to hold a record.
    std::uint64_t known_end() const { return ids_.empty() ? 0 : ids_.rbegin()->first + 1; }

private:
    struct Written {
        SimRecord record;
        std::shared_ptr<TransactionOutcome> transaction;
        std::uint64_t sent_ms = 0;
        std::optional<std::uint64_t> offset = {};  // Known once it was acknowledged or read.
        std::uint64_t committed_ms = UINT64_MAX;   // When a client first knew it to be committed.
        bool was_hidden = false;  // A fetch left it out while its outcome was not known.
    };

    // Records where the record is stored, and checks that against everything known so far.
    void place(Written& written, std::uint64_t offset);
    void check_present(const FetchedRecord& fetched);
    void check_absent(Written& written, const FetchedRange& range);
    // Returns true if a later record with the same key may have been committed.
    bool may_be_superseded(const Written& written) const;

    SimContext& context_;
    const std::string name_;
    const std::optional<std::uint64_t> tombstone_retention_ms_;
    std::vector<Written> written_;                            // By id.
    std::map<std::uint64_t, std::uint64_t> ids_;              // By offset.
    std::map<std::string, std::vector<std::uint64_t>> keys_;  // The ids of each key's records.
    std::map<const PartitionWriter*, std::uint64_t> acknowledged_ends_;
};

}  // namespace walrus::broker_sim
