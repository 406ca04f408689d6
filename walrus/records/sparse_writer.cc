#include "walrus/records/sparse_writer.h"

#include <algorithm>
#include <utility>

#include "walrus/records/batch_copy.h"

namespace walrus::records {

void SparseWriter::set_leader_epoch(Offset from, std::int32_t epoch) {
    if (leader_epoch_.value_or(epoch) != epoch) close_at(static_cast<std::int64_t>(from.value));
    leader_epoch_ = epoch;
}

void SparseWriter::add(const RecordBatchView& source, const Record& record) {
    Kind kind{.codec = source.compression()};
    if (source.has_append_time()) kind.append_time_ms = record.timestamp_ms;
    if (period_ms_ != 0) kind.period = static_cast<std::uint64_t>(record.timestamp_ms) / period_ms_;
    std::size_t bytes = record.key.value_or(Bytes()).size() + record.value.value_or(Bytes()).size();
    for (const RecordHeader& header : record.headers)
        bytes += header.key.size() + header.value.value_or(Bytes()).size();

    const bool joins = builder_.record_count() == 0 ||
                       (kind == kind_ && builder_.size_bytes() + bytes <= kBatchBytes);
    if (!joins || record.offset - base_ >= kMostOffsets) close_at(record.offset);
    kind_ = kind;
    builder_.skip_to(static_cast<std::int32_t>(record.offset - base_));
    builder_.add(record);
}

void SparseWriter::close_at(std::int64_t end) {
    while (base_ < end) {
        const std::int64_t count = std::min(end - base_, kMostOffsets);
        builder_.skip_to(static_cast<std::int32_t>(count));
        std::string batch = std::exchange(builder_, RecordBatchBuilder()).finish();
        if (kind_.codec != Compression::kNone) batch = compressed(batch, kind_.codec);
        if (kind_.append_time_ms)
            set_append_time(std::as_writable_bytes(std::span(batch)), *kind_.append_time_ms);
        place_batch(std::as_writable_bytes(std::span(batch)), 0, leader_epoch_.value_or(-1));
        complete_.push_back(
            {.records = static_cast<std::uint32_t>(count), .data = Payload(std::move(batch))});
        kind_ = {};
        base_ += count;
    }
}

}  // namespace walrus::records
