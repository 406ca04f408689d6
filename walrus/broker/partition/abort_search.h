// AbortSearch: which of a partition's transactional batches were aborted.
//
// The ledger knows the last aborts.  For older ones the log is read ahead up to the markers, and a
// reader that goes on finds that done: so the log is read twice at most, and nothing that is kept
// grows with the number of aborts.
#pragma once

#include <memory>
#include <vector>

#include "walrus/broker/partition/reader.h"
#include "walrus/records/transaction_ledger.h"

namespace walrus::broker {

// On the loop.  `core` outlives it.
class AbortSearch : public std::enable_shared_from_this<AbortSearch> {
public:
    using Aborted = std::vector<records::AbortedRange>;
    using Done = std::function<void(Result<Aborted>)>;

    AbortSearch(Core& core, cluster::TopicId topic) : core_(core), topic_(topic) {}

    static bool is_needed(const Batches& batches);
    // For batches in a row, at least one, below the last stable offset of `ledger`.  kBusy: the log
    // cannot be read at the moment.
    void find(const records::TransactionLedger& ledger, const Batches& batches, Done done) {
        search(ledger, batches, false, std::move(done));
    }
    // Like find(), for a broker without a ledger.  kBusy also if a transaction of the batches has
    // no marker before `end`.
    void find_in_log(const Batches& batches, Offset end, Done done) {
        search({.known_from = end}, batches, true, std::move(done));
    }

private:
    static constexpr std::size_t kKeptScans = 16;

    // What the batches from seen.known_from up to `end` say.
    struct Scan {
        records::TransactionLedger seen;
        Offset end;

        void add(const Batches& batches, Offset limit);
    };
    struct Question;

    void search(const records::TransactionLedger& ledger, const Batches& batches,
                bool needs_markers, Done done);
    void read_ahead(const std::shared_ptr<Question>& question);

    Core& core_;
    const cluster::TopicId topic_;
    std::vector<Scan> scans_;  // The last used is the last.
};

}  // namespace walrus::broker
