#include "walrus/records/batch_check.h"

#include <fmt/format.h>

#include <string>

#include "walrus/records/record_reader.h"

namespace walrus::records {
namespace {

// The CRC was right, so the client meant what it sent; to send it again would not help.
Error scan_error(const Error& error) {
    const bool is_rubbish = error.code == Errc::kCorruption;
    return {is_rubbish ? Errc::kInvalidArgument : error.code, error.message};
}

// What a marker's key says (marker_batch()).
bool commits(const RecordBatchView& marker) {
    auto reader = RecordReader::open(marker);
    Record record;
    return reader && reader->next(record).value_or(false) && record.key &&
           record.key->size() == 4 && record.key->back() == std::byte{1};
}

}  // namespace

ProducerStamp stamp_of(const RecordBatchView& batch) {
    if (batch.producer_id() <= 0) return {};
    ProducerStamp stamp{static_cast<std::uint64_t>(batch.producer_id()),
                        static_cast<std::uint16_t>(batch.producer_epoch()),
                        static_cast<std::uint32_t>(batch.base_sequence())};
    if (batch.is_transactional()) stamp.epoch |= ProducerStamp::kTransactional;
    if (!batch.is_control()) return batch.base_sequence() < 0 ? ProducerStamp() : stamp;
    stamp.first_sequence =
        commits(batch) ? ProducerStamp::kCommitMarker : ProducerStamp::kAbortMarker;
    return stamp;
}

Result<CheckedBatch> check_batch(Bytes batch, std::uint64_t max_message_bytes, Gaps gaps) {
    const auto view = RecordBatchView::parse_only(batch);
    if (!view) return view.error();
    if (batch.size() > max_message_bytes)
        return Error{Errc::kTooLarge,
                     fmt::format("the record batch is {} bytes, but max.message.bytes is {}",
                                 batch.size(), max_message_bytes)};
    WALRUS_RETURN_IF_ERROR(view->verify(gaps));
    if (view->is_control())
        return Error{Errc::kInvalidArgument, "clients may not write control batches"};
    if (view->is_transactional() && view->producer_id() < 0)
        return Error{Errc::kInvalidArgument, "a transactional record batch requires a producer id"};
    if (view->producer_id() == 0 || view->producer_id() < -1 ||
        (view->producer_id() > 0 && (view->producer_epoch() < 0 || view->base_sequence() < 0)))
        return Error{
            Errc::kInvalidArgument,
            fmt::format(
                "the record batch has an invalid producer id ({}), epoch ({}) or sequence ({})",
                view->producer_id(), view->producer_epoch(), view->base_sequence())};
    const Result<std::int64_t> latest = scan_records(*view);
    if (!latest) return scan_error(latest.error());
    return CheckedBatch{batch, static_cast<std::uint32_t>(view->offset_count()), stamp_of(*view),
                        *latest, *latest == view->max_timestamp() && !view->has_append_time()};
}

std::int64_t restamp(MutableBytes copy, const CheckedBatch& checked,
                     std::optional<std::int64_t> append_time_ms) {
    if (append_time_ms) {
        set_append_time(copy, *append_time_ms);
        return *append_time_ms;
    }
    set_create_time(copy, checked.latest_ms);
    return checked.latest_ms;
}

}  // namespace walrus::records
