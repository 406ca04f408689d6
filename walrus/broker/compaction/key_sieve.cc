#include "walrus/broker/compaction/key_sieve.h"

#include <algorithm>

#include "walrus/broker/mutants.h"
#include "walrus/records/batch_copy.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kKeyOverheadBytes = 64;

// Calls `each(record, its offset)` from offset `from` on.  A stored batch does not know its place.
Status for_each_placed(const records::RecordBatchView& batch, Offset base, Offset from,
                       const auto& each) {
    WALRUS_RETURN_IF_ERROR(batch.verify(records::Gaps::kTaken));
    std::int64_t first = batch.has_gaps() ? INT64_MIN : batch.base_offset();
    return records::for_each_record(batch, first, [&](const records::Record& record) {
        const Offset offset = base + (static_cast<std::uint64_t>(record.offset) -
                                      static_cast<std::uint64_t>(batch.base_offset()));
        if (offset >= from) each(record, offset);
    });
}

}  // namespace

Status KeySieve::learn(Bytes batch, Offset offset) {
    const auto view = records::RecordBatchView::parse_only(batch);
    if (!view) return view.error();
    const auto note = [&](const records::Record& record, Offset at) {
        if (!record.key) return;
        const std::string_view key = as_text(*record.key);
        if (const auto known = last_.find(key); known != last_.end()) {
            known->second = at;
            return;
        }
        auto* const copy = static_cast<char*>(memory_.allocate(key.size() + 1, 1));
        std::ranges::copy(key, copy);
        last_.emplace(std::string_view(copy, key.size()), at);
        key_bytes_ += key.size() + kKeyOverheadBytes;
    };
    WALRUS_RETURN_IF_ERROR(for_each_placed(*view, offset, plan_.dirty, note));
    if (key_bytes_ < max_key_bytes_) return {};
    const Offset learned = offset + static_cast<std::uint64_t>(view->offset_count());
    plan_.end = std::max(plan_.min_end, learned);
    if (learned < plan_.end) plan_.uncompacted_from = learned;
    return {};
}

// Nothing replaces a record without a key.
bool KeySieve::stays(const records::Record& record, Offset offset) {
    if (!record.key) return true;
    const auto last = last_.find(as_text(*record.key));
    if (last != last_.end() && last->second > offset) return false;
    if (record.value) return !mutant_on(Mutant::kLatestValueRemoved);
    if (mutant_on(Mutant::kTombstoneRemovedEarly)) return false;
    has_new_tombstones_ |= offset >= plan_.dirty && offset < plan_.dirty_end();
    return offset >= plan_.tombstones_from;
}

Status KeySieve::sift(Bytes batch, Offset offset, std::int32_t leader_epoch) {
    const auto view = records::RecordBatchView::parse_only(batch);
    if (!view) return view.error();
    if (!writer_ && batch.size() <= plan_.surplus_bytes) {
        plan_.surplus_bytes -= batch.size();
        const Offset next = offset + static_cast<std::uint64_t>(view->offset_count());
        // The output must cover at least one offset, so the last one is never deleted here.
        plan_.start = std::max(plan_.start, std::min(next, Offset{plan_.end.value - 1}));
        if (next < plan_.end) return {};
    }
    records::SparseWriter& out = writer();
    out.set_leader_epoch(offset, leader_epoch);
    return for_each_placed(*view, offset, plan_.start,
                           [&](const records::Record& record, Offset at) {
                               if (at >= plan_.end || !stays(record, at)) return;
                               records::Record placed = record;
                               placed.offset = static_cast<std::int64_t>(at.value);
                               out.add(*view, placed);
                           });
}

records::SparseWriter& KeySieve::writer() {
    return writer_ ? *writer_ : writer_.emplace(plan_.start, period_ms_);
}

std::vector<records::Batch> KeySieve::take(bool is_last) {
    if (is_last) writer().finish(plan_.end);
    return writer_ ? writer_->take() : std::vector<records::Batch>();
}

}  // namespace walrus::broker
