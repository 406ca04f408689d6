#include "walrus/records/record_batch.h"

#include <fmt/format.h>

#include "walrus/base/assert.h"
#include "walrus/base/big_endian.h"
#include "walrus/base/crc32c.h"
#include "walrus/records/batch_layout.h"

namespace walrus::records {

using namespace batch_layout;

namespace {

template <class T>
T field(Bytes batch, std::size_t at) {
    return load_be<T>(batch.data() + at);
}

Error fault(Errc code, const std::string& what) {
    return {code, "record batch: " + what};
}

void set_time(MutableBytes batch, std::uint16_t time_bit, std::int64_t max_timestamp) {
    WALRUS_ASSERT(batch.size() >= kBatchHeaderBytes);
    const auto attributes = load_be<std::uint16_t>(batch.data() + kAttributes);
    const auto others = static_cast<std::uint16_t>(attributes & ~kAppendTimeBit);
    store_be(batch.data() + kAttributes, static_cast<std::uint16_t>(others | time_bit));
    store_be(batch.data() + kMaxTimestamp, max_timestamp);
    store_be(batch.data() + kCrc, crc32c(batch.subspan(kCrcCoversFrom)));
}

}  // namespace

Result<RecordBatchView> RecordBatchView::parse(Bytes bytes) {
    // The magic stands at the same place in every version, so that old ones are recognised.
    if (bytes.size() <= kMagic)
        return fault(Errc::kCorruption, "the data is shorter than a batch header");
    const auto magic = field<std::int8_t>(bytes, kMagic);
    if (magic != kBatchMagic)
        return fault(Errc::kUnsupported,
                     fmt::format("message format v{} is not supported, only v2 is", int{magic}));
    if (bytes.size() < kBatchHeaderBytes)
        return fault(Errc::kCorruption, "the data is shorter than a batch header");
    const auto length = field<std::int32_t>(bytes, kLength);
    const auto min_length = static_cast<std::int32_t>(kBatchHeaderBytes - kLengthCountsFrom);
    if (length < min_length || static_cast<std::size_t>(length) > bytes.size() - kLengthCountsFrom)
        return fault(
            Errc::kCorruption,
            fmt::format("invalid batch length {} with {} bytes available", length, bytes.size()));
    const RecordBatchView view(bytes.first(kLengthCountsFrom + static_cast<std::size_t>(length)));
    if (view.compression() > Compression::kZstd)
        return fault(Errc::kUnsupported, "unknown compression codec");
    return view;
}

Result<RecordBatchView> RecordBatchView::parse_only(Bytes bytes) {
    Result<RecordBatchView> view = parse(bytes);
    if (view && view->size_bytes() != bytes.size())
        return fault(Errc::kInvalidArgument,
                     "exactly one batch is allowed, but more data follows it");
    return view;
}

Status RecordBatchView::verify(Gaps gaps) const {
    if (crc() != crc32c(bytes_.subspan(kCrcCoversFrom)))
        return fault(Errc::kCorruption, "CRC mismatch");
    if (gaps == Gaps::kTaken && has_gaps()) return {};
    if (record_count() < 1) return fault(Errc::kInvalidArgument, "the batch contains no records");
    if (record_count() - 1 != last_offset_delta())
        return fault(Errc::kInvalidArgument,
                     fmt::format("record count {} does not match last offset delta {}",
                                 record_count(), last_offset_delta()));
    return {};
}

std::uint32_t RecordBatchView::crc_of_all() const {
    return crc32c_joined(crc32c(bytes_.first(kCrcCoversFrom)), crc(),
                         bytes_.size() - kCrcCoversFrom);
}

std::int64_t RecordBatchView::base_offset() const {
    return field<std::int64_t>(bytes_, kBaseOffset);
}
std::int64_t RecordBatchView::last_offset() const {
    return wrapping_add(base_offset(), last_offset_delta());
}
std::int32_t RecordBatchView::leader_epoch() const {
    return field<std::int32_t>(bytes_, kLeaderEpoch);
}
std::uint32_t RecordBatchView::crc() const {
    return field<std::uint32_t>(bytes_, kCrc);
}
std::int16_t RecordBatchView::attributes() const {
    return field<std::int16_t>(bytes_, kAttributes);
}
std::int32_t RecordBatchView::last_offset_delta() const {
    return field<std::int32_t>(bytes_, kLastOffsetDelta);
}
std::int32_t RecordBatchView::record_count() const {
    return field<std::int32_t>(bytes_, kRecordCount);
}
std::int64_t RecordBatchView::base_timestamp() const {
    return field<std::int64_t>(bytes_, kBaseTimestamp);
}
std::int64_t RecordBatchView::max_timestamp() const {
    return field<std::int64_t>(bytes_, kMaxTimestamp);
}
Compression RecordBatchView::compression() const {
    return static_cast<Compression>(attributes() & kCodecMask);
}
bool RecordBatchView::has_append_time() const {
    return (attributes() & kAppendTimeBit) != 0;
}
bool RecordBatchView::is_transactional() const {
    return (attributes() & kTransactionalBit) != 0;
}
bool RecordBatchView::is_control() const {
    return (attributes() & kControlBit) != 0;
}
std::int64_t RecordBatchView::producer_id() const {
    return field<std::int64_t>(bytes_, kProducerId);
}
std::int16_t RecordBatchView::producer_epoch() const {
    return field<std::int16_t>(bytes_, kProducerEpoch);
}
std::int32_t RecordBatchView::base_sequence() const {
    return field<std::int32_t>(bytes_, kBaseSequence);
}

void place_batch(MutableBytes batch, std::int64_t base_offset, std::int32_t leader_epoch) {
    WALRUS_ASSERT(batch.size() >= kBatchHeaderBytes);
    store_be(batch.data() + kBaseOffset, base_offset);
    store_be(batch.data() + kLeaderEpoch, leader_epoch);
}

void set_append_time(MutableBytes batch, std::int64_t timestamp_ms) {
    set_time(batch, kAppendTimeBit, timestamp_ms);
}

void set_create_time(MutableBytes batch, std::int64_t latest_ms) {
    set_time(batch, 0, latest_ms);
}

}  // namespace walrus::records
