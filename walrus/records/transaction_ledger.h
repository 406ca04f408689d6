// TransactionLedger: which transactions are open in a log, and which were aborted.
//
// It follows from the stamps of the batches alone, and travels with the producers' table.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "walrus/records/batch.h"

namespace walrus::records {

// No record of `producer` in [first, marker) counts.
struct AbortedRange {
    ProducerId producer = 0;
    Offset first = {};
    Offset marker = {};

    bool operator==(const AbortedRange&) const = default;
};

struct TransactionLedger {
    std::map<ProducerId, Offset> open = {};  // With the first record of each.
    std::vector<AbortedRange> aborted = {};  // By their markers.
    Offset known_from = {};                  // Aborts whose markers lie below it are forgotten.

    // The next batch of the log.  A marker that ends nothing is passed over.
    void record(const ProducerStamp& stamp, Offset offset);
    void forget_before(Offset marker);

    // Where the oldest open transaction begins, or `end` if that is sooner.
    Offset stable_end(Offset end) const;
    // The aborts that concern records in [from, to), as far as they are not forgotten.
    std::vector<AbortedRange> aborted_in(Offset from, Offset to) const;

    bool operator==(const TransactionLedger&) const = default;
};

// Does a batch with this stamp count for who reads committed records?  Markers never do.  `aborted`
// is in the order of the markers.
bool is_committed(const ProducerStamp& stamp, Offset offset, std::span<const AbortedRange> aborted);

}  // namespace walrus::records
