#include "walrus/broker/share/batch_run.h"

#include <algorithm>

#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/records/batch_check.h"
#include "walrus/records/batch_copy.h"

namespace walrus::broker {
namespace {

constexpr std::size_t kSplitRunBytes = 256 << 10;

// Adds each record of `merged` from the run's start on as a batch, until the run is full.
Status add_split(const records::RecordBatchView& merged, BatchRun& run) {
    bool is_full = false;
    WALRUS_RETURN_IF_ERROR(records::for_each_record(
        merged, client_offset(run.from), [&](const records::Record& record) {
            is_full = run.bytes.size() >= kSplitRunBytes;
            if (is_full) return;
            records::RecordBatchBuilder builder;
            builder.add(record);
            std::string batch = std::move(builder).finish();
            const MutableBytes bytes = std::as_writable_bytes(std::span(batch));
            if (merged.has_append_time()) records::set_append_time(bytes, record.timestamp_ms);
            records::place_batch(bytes, record.offset, merged.leader_epoch());
            const Offset offset{static_cast<std::uint64_t>(record.offset)};
            run.batches.push_back({offset, offset + 1, run.bytes.size(), batch.size()});
            run.bytes += batch;
        }));
    const Offset reached = run.batches.empty() ? run.from : run.batches.back().end;
    const Offset end{static_cast<std::uint64_t>(merged.last_offset()) + 1};
    if (!is_full && reached < end) run.batches.push_back({reached, end, run.bytes.size(), 0});
    return {};
}

}  // namespace

Result<SharedRun> BatchRun::of(Offset from, bool is_read_committed, const FetchedBatches& fetched,
                               bool splits_merged) {
    BatchRun run{from, is_read_committed};
    run.bytes.reserve(fetched.size_bytes);
    for (BatchCursor cursor(fetched);;) {
        const auto next = cursor.next();
        if (!next) return next.error();
        if (!*next) break;
        const records::RecordBatchView& view = **next;
        if (splits_merged && fetched.is_compacted && view.producer_id() < 0 &&
            view.record_count() > 1) {
            WALRUS_RETURN_IF_ERROR(add_split(view, run));
            if (run.bytes.size() >= kSplitRunBytes) break;
            continue;
        }
        const Offset base{static_cast<std::uint64_t>(view.base_offset())};
        const bool is_delivered =
            view.record_count() > 0 && !view.is_control() &&
            records::is_committed(records::stamp_of(view), base, fetched.aborted);
        run.batches.push_back({base, base + static_cast<std::uint64_t>(view.offset_count()),
                               run.bytes.size(), is_delivered ? view.size_bytes() : 0});
        if (is_delivered) run.bytes += as_text(view.bytes());
    }
    if (!run.batches.empty()) run.from = std::min(from, run.batches.front().base);
    return std::make_shared<const BatchRun>(std::move(run));
}

const BatchRun::Batch* BatchRun::find(Offset offset) const {
    const auto found = std::ranges::upper_bound(batches, offset, {}, &Batch::end);
    return offset < from || found == batches.end() ? nullptr : &*found;
}

}  // namespace walrus::broker
