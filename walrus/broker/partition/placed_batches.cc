#include "walrus/broker/partition/placed_batches.h"

#include <fmt/format.h>

#include <cstring>
#include <iterator>
#include <utility>

#include "walrus/base/defect.h"
#include "walrus/records/record_batch.h"

namespace walrus::broker {
namespace {

// From this size on, a batch is sent from where it was read, behind a copy of its header.
constexpr std::size_t kLarge = 8 << 10;

std::size_t copied_bytes(std::size_t batch_bytes) {
    return batch_bytes >= kLarge ? records::kBatchHeaderBytes : batch_bytes;
}

// The copies that were made, and what keeps the rest alive, if there is any.
struct Placed {
    std::shared_ptr<const void> owner;
    std::unique_ptr<std::byte[]> copies;
};

}  // namespace

Status place_batches(const std::vector<StoredBatch>& batches, std::shared_ptr<const void> owner,
                     FetchedBatches& to) {
    auto placed = std::make_shared<Placed>();
    std::size_t total = 0;
    for (const auto& batch : batches) {
        if (batch.data.size() < records::kBatchHeaderBytes)
            return Error{Errc::kCorruption,
                         fmt::format("the data stored at offset {} is not a record batch",
                                     batch.offset.value)};
        total += copied_bytes(batch.data.size());
    }
    placed->copies = std::make_unique_for_overwrite<std::byte[]>(total);
    std::byte* at = placed->copies.get();
    const std::byte* begin = at;  // Of the piece of copies that is being gathered.
    bool is_all_copied = true;
    for (const auto& batch : batches) {
        const std::size_t copied = copied_bytes(batch.data.size());
        std::memcpy(at, batch.data.data(), copied);
        records::place_batch({at, copied}, static_cast<std::int64_t>(batch.offset.value),
                             batch.leader_epoch);
        if (mutant_on(Defect::kSilentFlip) && batch.offset.value % 50 == 49)
            at[copied - 20] ^= std::byte{0x10};
        at += copied;
        const auto header = records::RecordBatchView::parse(batch.data);
        to.has_gaps = to.has_gaps || (header && header->has_gaps());
        to.size_bytes += batch.data.size();
        if (copied == batch.data.size()) continue;
        is_all_copied = false;
        to.pieces.emplace_back(begin, at);
        to.pieces.push_back(batch.data.subspan(copied));
        begin = at;
    }
    if (begin != at) to.pieces.emplace_back(begin, at);
    if (!batches.empty()) {
        const auto& last = *std::prev(batches.end());
        const auto view = records::RecordBatchView::parse_only(last.data);
        if (!view) return view.error();
        to.end = last.offset + static_cast<std::uint64_t>(view->offset_count());
        to.last_timestamp_ms = view->max_timestamp();
    }
    // A log reads into buffers that are far larger than a small record.
    if (!is_all_copied) placed->owner = std::move(owner);
    to.is_copy = is_all_copied;
    to.owner = std::move(placed);
    return {};
}

}  // namespace walrus::broker
