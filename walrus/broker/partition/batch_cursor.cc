#include "walrus/broker/partition/batch_cursor.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace walrus::broker {
namespace {

// Where a batch says how long it is: records/record_batch.h.
constexpr std::size_t kLengthAt = 8;
constexpr std::size_t kLengthCountsFrom = 12;

std::size_t batch_size(Bytes head) {
    const auto length = load_le<std::uint32_t>(head.data() + kLengthAt);
    return kLengthCountsFrom + std::size_t{std::byteswap(length)};
}

}  // namespace

bool BatchCursor::is_at_end() {
    while (index_ < fetched_.pieces.size() && piece().empty()) {
        ++index_;
        used_ = 0;
    }
    return index_ == fetched_.pieces.size();
}

Result<std::optional<records::RecordBatchView>> BatchCursor::next() {
    if (is_at_end()) return std::optional<records::RecordBatchView>();
    Bytes batch = piece();
    if (batch.size() >= kLengthCountsFrom && batch.size() >= batch_size(batch)) {
        batch = batch.first(batch_size(batch));
        used_ += batch.size();
    } else {
        joined_.clear();
        WALRUS_RETURN_IF_ERROR(join(kLengthCountsFrom));
        WALRUS_RETURN_IF_ERROR(join(batch_size(as_bytes(joined_)) - kLengthCountsFrom));
        batch = as_bytes(joined_);
    }
    auto view = records::RecordBatchView::parse_only(batch);
    if (!view) return view.error();
    return std::optional<records::RecordBatchView>(*view);
}

Status BatchCursor::join(std::size_t count) {
    while (count > 0) {
        if (is_at_end())
            return Error{Errc::kCorruption,
                         "the fetched data ends in the middle of a record batch"};
        const Bytes part = piece().first(std::min(count, piece().size()));
        joined_ += as_text(part);
        used_ += part.size();
        count -= part.size();
    }
    return {};
}

}  // namespace walrus::broker
