#include "walrus/broker/partition/abort_search.h"

#include <algorithm>

#include "walrus/records/record_batch.h"

namespace walrus::broker {

struct AbortSearch::Question {
    Offset from;
    Offset to;
    Offset known_from;  // These two: of the ledger.
    Aborted known;
    Scan scan;
    Done done;
    bool needs_markers = false;
};

bool AbortSearch::is_needed(const Batches& batches) {
    return std::ranges::any_of(batches, [](const member::ReadBatch& batch) {
        const auto view = records::RecordBatchView::parse(as_bytes(batch.data.text()));
        return view && view->is_transactional();
    });
}

void AbortSearch::Scan::add(const Batches& batches, Offset limit) {
    for (const member::ReadBatch& batch : batches) {
        if (batch.offset < end) continue;
        end = std::min(batch.offset + batch.records, limit);
        if (batch.offset >= limit) return;
        seen.record(stamp_of(batch.data.text()), batch.offset);
    }
}

void AbortSearch::search(const records::TransactionLedger& ledger, const Batches& batches,
                         bool needs_markers, Done done) {
    const Offset from = batches.front().offset;
    const Offset to = batches.back().offset + batches.back().records;
    if (batches.front().aborted != nullptr) return done(*batches.front().aborted);
    if (from >= ledger.known_from) return done(ledger.aborted_in(from, to));

    Scan scan{.seen = {}, .end = from};
    const auto begun = std::ranges::find_if(scans_, [&](const Scan& each) {
        return each.seen.known_from <= from && from <= each.end && each.end <= ledger.known_from;
    });
    if (begun != scans_.end()) {
        scan = std::move(*begun);
        scans_.erase(begun);
    }
    scan.seen.forget_before(from);
    scan.add(batches, ledger.known_from);
    read_ahead(std::make_shared<Question>(Question{from, to, ledger.known_from,
                                                   ledger.aborted_in(from, to), std::move(scan),
                                                   std::move(done), needs_markers}));
}

void AbortSearch::read_ahead(const std::shared_ptr<Question>& question) {
    constexpr std::uint64_t kAheadBytes = 1 << 20;
    Scan& scan = question->scan;
    const bool has_markers = scan.seen.stable_end(question->to) == question->to;
    if (scan.end >= question->known_from || has_markers) {
        Aborted all = scan.seen.aborted_in(question->from, question->to);
        all.insert(all.end(), question->known.begin(), question->known.end());
        if (scans_.size() == kKeptScans) scans_.erase(scans_.begin());
        scans_.push_back(std::move(scan));
        if (question->needs_markers && !has_markers)
            return question->done(
                Error{Errc::kBusy, "a transaction of these records may still be open"});
        return question->done(std::move(all));
    }
    auto on_read = [self = shared_from_this(), question](const Result<Batches>& batches) {
        if (!batches) return question->done(Error{Errc::kBusy, batches.error().message});
        if (is_compacted(batches->front()) && batches->front().aborted == nullptr)
            return question->done(Error{Errc::kBusy,
                                        "the log was compacted during the search for aborted "
                                        "transactions; retry the fetch"});
        question->scan.add(*batches, question->known_from);
        self->core_.later([self, question] { self->read_ahead(question); });
    };
    read_batches(core_, {topic_, scan.end, kAheadBytes, question}, std::move(on_read));
}

}  // namespace walrus::broker
