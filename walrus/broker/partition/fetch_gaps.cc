#include "walrus/broker/partition/fetch_gaps.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/records/batch_copy.h"
#include "walrus/records/record_scan.h"

namespace walrus::broker {
namespace {

// Only a batch that starts before `from` and has gaps needs to be decompressed.
Result<bool> has_record_from(const records::RecordBatchView& batch, std::int64_t from) {
    if (batch.record_count() == 0) return false;
    if (batch.base_offset() >= from || !batch.has_gaps()) return true;
    const auto first = records::find_record(batch, from, INT64_MIN);
    if (!first) return first.error();
    return first->has_value();
}

}  // namespace

Status drop_empty_batches(FetchedBatches& batches, Offset from, std::uint64_t max_bytes) {
    auto kept = std::make_shared<std::string>();
    BatchCursor cursor(batches);
    for (;;) {
        const auto next = cursor.next();
        if (!next) return next.error();
        const std::optional<records::RecordBatchView>& batch = *next;
        if (!batch) break;
        const Result<bool> is_wanted = has_record_from(*batch, client_offset(from));
        if (!is_wanted) return is_wanted.error();
        if (!*is_wanted) continue;
        if (!kept->empty() && kept->size() + batch->size_bytes() > max_bytes) {
            batches.end = Offset{static_cast<std::uint64_t>(batch->base_offset())};
            break;
        }
        *kept += as_text(batch->bytes());
    }
    kept->shrink_to_fit();
    batches.size_bytes = kept->size();
    batches.is_copy = true;
    batches.pages = {};
    batches.pieces = {as_bytes(*kept)};
    batches.owner = std::move(kept);
    return {};
}

// A batch spans at most 2^31 - 1 offsets.  Clients accept one that starts after the fetch offset.
std::string empty_batch(Offset from, Offset end) {
    const std::uint64_t count = std::min<std::uint64_t>(end - from, INT32_MAX);
    return records::gap_batch(static_cast<std::int64_t>(end.value - count),
                              static_cast<std::int32_t>(count));
}

}  // namespace walrus::broker
