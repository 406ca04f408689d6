#include "walrus/records/transaction_ledger.h"

#include <algorithm>

namespace walrus::records {

void TransactionLedger::record(const ProducerStamp& stamp, Offset offset) {
    if (!stamp.is_transactional()) return;
    if (!stamp.is_marker()) {
        open.try_emplace(stamp.id, offset);
        return;
    }
    const auto ended = open.extract(stamp.id);
    if (ended && stamp.first_sequence == ProducerStamp::kAbortMarker)
        aborted.push_back({stamp.id, ended.mapped(), offset});
}

void TransactionLedger::forget_before(Offset marker) {
    known_from = std::max(known_from, marker);
    aborted.erase(aborted.begin(),
                  std::ranges::lower_bound(aborted, marker, {}, &AbortedRange::marker));
}

Offset TransactionLedger::stable_end(Offset end) const {
    for (const auto& [producer, first] : open) end = std::min(end, first);
    return end;
}

std::vector<AbortedRange> TransactionLedger::aborted_in(Offset from, Offset to) const {
    std::vector<AbortedRange> found;
    for (const AbortedRange& range : aborted)
        if (range.marker >= from && range.first < to) found.push_back(range);
    return found;
}

bool is_committed(const ProducerStamp& stamp, Offset offset,
                  std::span<const AbortedRange> aborted) {
    if (!stamp.is_transactional()) return true;
    if (stamp.is_marker()) return false;
    const auto behind = std::ranges::lower_bound(aborted, offset, {}, &AbortedRange::marker);
    const auto next = std::ranges::find(behind, aborted.end(), stamp.id, &AbortedRange::producer);
    return next == aborted.end() || offset < next->first;
}

}  // namespace walrus::records
