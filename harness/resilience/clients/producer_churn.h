// ProducerChurn: a series of short-lived producers that write to the partitions of the load.
#pragma once

#include <cstdint>
#include <deque>
#include <stop_token>
#include <string>

#include "harness/resilience/clients/churn_context.h"

namespace walrus::harness {

// All producers of the series are one writer of the history, so their records are checked like
// those of the load.  Used by one thread at a time.
class ProducerChurn {
public:
    // If `transactional` is set, each producer has a new transactional id and one transaction.
    ProducerChurn(const ChurnContext& context, std::uint32_t writer, bool transactional);

    // Creates a producer, sends its records and closes it.  Every fifth transaction is aborted.
    void run_once(const std::stop_token& stop);

private:
    struct Send final : Completion {
        explicit Send(PacedClock& time) : clock(time) {}
        void placed_at(std::uint64_t offset) override { append.offset = offset; }
        void done(const Status& status) override;

        PacedClock& clock;
        AppendOp append;
    };

    // Sends the records of one producer, and waits for their outcomes.
    Status send_records(Producer& producer, std::deque<Send>& sends);
    // Writes the outcomes of a transaction's records.  `ended` is the result of ending it.
    void record_transaction(std::deque<Send>& sends, bool commits, const Status& ended,
                            std::uint64_t ending_ns);
    // Has the broker end the transaction that a failed producer may have left open.  Consumers
    // would otherwise wait for the transaction's timeout.
    void fence(const std::string& transactional_id, const std::stop_token& stop);

    const ChurnContext context_;
    const std::uint32_t writer_;
    const bool transactional_;
    WriterRecords records_;
    std::uint64_t count_ = 0;  // The producers so far.
};

}  // namespace walrus::harness
