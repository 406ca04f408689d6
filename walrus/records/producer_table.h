// ProducerTable: what a topic remembers of its idempotent producers.
//
// It follows from the log alone: every replica that stores a segment keeps the same table, a new
// leader takes it from a holder of the sealed predecessor, and the first batch of each segment
// carries it.  So a batch that was sealed without its acknowledgement is recognised when the
// producer sends it again, and one that was dropped is accepted.
//
// As with Kafka, a producer that the table does not know may begin at any sequence: its topic was
// made anew, or it was forgotten.  A known one that comes with a new epoch begins at 0.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/records/batch.h"
#include "walrus/records/forget_queue.h"
#include "walrus/records/transaction_ledger.h"

namespace walrus::records {

class ProducerTable {
public:
    static constexpr std::size_t kWindow = 5;  // As many as clients keep in flight.
    // The producer that wrote longest ago (by offset, not by time) is forgotten first.
    static constexpr std::size_t kMaxProducers = 10'000;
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
    void forget_oldest();

    std::map<ProducerId, Producer> producers_;
    TransactionLedger transactions_;
    ForgetQueue oldest_;
};

}  // namespace walrus::records
