#include "walrus/broker/partition/abort_search.h"

#include <algorithm>

#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/remote_reader.h"
#include "walrus/broker/remote/upkeep/lost_records.h"
#include "walrus/cluster/metadata/segment_list.h"
#include "walrus/records/record_batch.h"

namespace walrus::broker {
namespace {

// Returns true if the marker of a transaction at `offset` may be among lost records that the bucket
// has.  The ledger has not seen such a marker, and takes the producer's next one for it.
bool may_have_marker_in_bucket(Core& core, cluster::TopicId id, Offset offset) {
    const cluster::Topic* const topic = core.options.remote == nullptr ? nullptr : core.topic(id);
    const cluster::Segment* const first =
        topic == nullptr ? nullptr : cluster::segment_containing(*topic, offset);
    if (first == nullptr || first->state != cluster::SegmentState::kSealed) return false;
    const std::uint64_t decided_ms = first->sealed_ms + 2 * core.options.transaction_max_timeout_ms;
    for (auto at = topic->segments.find(first->number);
         at != topic->segments.end() && at->second.opened_ms <= decided_ms; ++at) {
        const cluster::Segment& segment = at->second;
        if (segment.lost_records == 0) continue;
        const std::uint32_t generation =
            bucket_claim(core.state()).value_or(BucketClaim()).generation;
        const member::LockedNotes main = core.member->lock_notes();
        const cluster::RemoteLog* const log = main.remote_log(id);
        if (log != nullptr && has_lost_records(*log, segment, segment.base + segment.length,
                                               segment.end(), generation))
            return true;
    }
    return false;
}

// Returns true if an unclean seal has given up the offset before `offset`.
bool follows_lost_offsets(const cluster::Topic* topic, Offset offset) {
    if (topic == nullptr || offset == Offset()) return false;
    const cluster::Segment* const segment =
        cluster::segment_containing(*topic, Offset{offset.value - 1});
    return segment != nullptr && segment->lost_records > 0 && segment->end() == offset;
}

// Adds the aborted transactions of the offsets up to `end`, as the stable extents list them.
void find_aborted_in_bucket(Core& core, Reading reading, Offset end, AbortSearch::Aborted found,
                            AbortSearch::Done done) {
    if (reading.from >= end) {
        normalize_aborted(found);
        return done(std::move(found));
    }
    if (core.topic(reading.topic) == nullptr) return done(broker_closed());
    RemoteReader::of(core).value()->read(
        reading, [&core, reading, end, found = std::move(found),
                  done = std::move(done)](const Result<Batches>& batches) mutable {
            if (!batches) return done(batches.error());
            // A read that has waited for its download returns the local batches, and is repeated.
            if (const auto& aborted = batches->front().aborted; aborted != nullptr) {
                found.insert(found.end(), aborted->begin(), aborted->end());
                reading.from = batches->back().offset + batches->back().records;
            }
            core.later([&core, reading, end, found, done] {
                find_aborted_in_bucket(core, reading, end, found, done);
            });
        });
}

}  // namespace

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
    if (may_have_marker_in_bucket(core_, topic_, from)) {
        const Offset start = std::max(from, core_.topic(topic_)->retained_start());
        return find_aborted_in_bucket(core_, {topic_, start, kRemoteBlockBytes, core_.alive}, to,
                                      {}, std::move(done));
    }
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
        // The ledger was lost there, so it cannot know the transactions that are still open.
        if (!has_markers && follows_lost_offsets(core_.topic(topic_), question->known_from))
            for (const auto& [producer, first] : scan.seen.open)
                all.push_back({producer, first, Offset{question->known_from.value - 1}});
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
