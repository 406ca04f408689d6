#include "walrus/broker/share/batch_run.h"

#include <algorithm>

#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/records/batch_check.h"

namespace walrus::broker {

Result<SharedRun> BatchRun::of(Offset from, bool is_read_committed, const FetchedBatches& fetched) {
    BatchRun run{from, is_read_committed};
    run.bytes.reserve(fetched.size_bytes);
    for (BatchCursor cursor(fetched);;) {
        const auto next = cursor.next();
        if (!next) return next.error();
        if (!*next) break;
        const records::RecordBatchView& view = **next;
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
