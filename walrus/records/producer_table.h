// ProducerTable: what a topic remembers of its idempotent producers.
//
// It follows from the log alone: every replica that stores a segment keeps the same table, a new
// leader takes it from a holder of the sealed predecessor, and the first batch of each segment
// carries it.  So a batch that was sealed without its acknowledgement is recognised when the
// producer sends it again, and one that was dropped is accepted.
//
// As with Kafka, a producer that the table does not know may begin at any sequence: its topic was
// recreated, or it has expired.  A known one that comes with a new epoch begins at 0.
//
// Only a leader expires producers, in its own table and by its own clock.  The replicas take over
// the result with the first batch of the next segment (spec/transactions.md).  The table has no
// limit of its own.  The leader limits it by rejecting new producers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/records/batch.h"
#include "walrus/records/transaction_ledger.h"

namespace walrus::records {

class ProducerTable {
public:
    static constexpr std::size_t kWindow = 5;  // As many as clients keep in flight.
    // The size of a producer in encode(), with a full window and an open transaction.
    static constexpr std::size_t kEncodedProducerBytes = 26 + 16 * kWindow + 16;
    // Who needs older ones finds them in the log.
    static constexpr std::size_t kMaxAborts = 256;

    enum class Verdict : std::uint8_t {
        kNew,                 // Append it.
        kUnknownProducer,     // Append it, unless what comes before it may be on its way yet.
        kDuplicate,           // Known; `offset` is where it is.
        kForgottenDuplicate,  // Known to be older than the window.
        kOutOfOrder,          // Something before it is missing, or was never here.
        kFenced,              // A newer incarnation of the producer has written.
    };
    struct Check {
        Verdict verdict;
        Offset offset = {};
    };

    Check check(const ProducerStamp& stamp, std::uint32_t records) const;
    // Remembers an appended batch, whatever check() would say: the log is the truth.
    void record(const ProducerStamp& stamp, std::uint32_t records, Offset offset);

    // Forgets the producers that have been idle for `expiration_ms` and have no open transaction.
    // A producer's idle time starts at the first call that finds its last batch below
    // `committed_end`, so the timestamps in a client's records have no effect.  Afterwards the
    // table has an encoding that requires cluster version 3.
    void expire(std::uint64_t wall_ms, std::uint64_t expiration_ms, Offset committed_end);
    // Repeats the effect of expire() on `leader`, which is the table of the broker that appended
    // the batches that this table has recorded.
    void copy_expiry(const ProducerTable& leader);

    // Records that the table does not know the aborted transactions before `offset`.
    void forget_aborts_before(Offset offset) { transactions_.forget_before(offset); }

    struct Remembered {
        std::uint32_t first_sequence = 0;
        std::uint32_t records = 0;
        Offset offset = {};

        bool operator==(const Remembered&) const = default;
    };
    struct Producer {
        std::uint16_t epoch = 0;
        std::uint32_t next_sequence = 0;
        std::vector<Remembered> window = {};  // Oldest first, never empty, at most kWindow.
        // The leader's wall clock when expire() first saw the last batch or marker; 0 until then.
        std::uint64_t idle_since_ms = 0;

        bool operator==(const Producer&) const = default;
    };
    const std::map<ProducerId, Producer>& producers() const { return producers_; }
    const TransactionLedger& transactions() const { return transactions_; }

    std::string encode() const;
    // kCorruption: not a table.
    static Result<ProducerTable> decode(Bytes bytes);

    bool operator==(const ProducerTable& other) const {
        return producers_ == other.producers_ && transactions_ == other.transactions_;
    }

private:
    std::map<ProducerId, Producer> producers_;
    TransactionLedger transactions_;
};

}  // namespace walrus::records
