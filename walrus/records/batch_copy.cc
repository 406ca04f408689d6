#include "walrus/records/batch_copy.h"

#include <algorithm>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/base/big_endian.h"
#include "walrus/base/crc32c.h"
#include "walrus/records/batch_layout.h"
#include "walrus/records/record_reader.h"
#include "walrus/records/record_scan.h"

namespace walrus::records {

using namespace batch_layout;

namespace {

void renew_crc(MutableBytes batch) {
    store_be(batch.data() + kCrc, crc32c(batch.subspan(kCrcCoversFrom)));
}

// Updates the header of a batch whose records have been replaced by their form in `codec`.
std::string with_codec(std::string made, Compression codec) {
    const MutableBytes bytes(reinterpret_cast<std::byte*>(made.data()), made.size());
    const auto others = load_be<std::uint16_t>(bytes.data() + kAttributes) & ~kCodecMask;
    store_be(bytes.data() + kAttributes,
             static_cast<std::uint16_t>(others | static_cast<std::uint16_t>(codec)));
    store_be(bytes.data() + kLength, static_cast<std::int32_t>(made.size() - kLengthCountsFrom));
    renew_crc(bytes);
    return made;
}

}  // namespace

std::string compressed(const std::string& batch, Compression codec) {
    return with_codec(batch.substr(0, kBatchHeaderBytes) +
                          compress(codec, as_bytes(batch).subspan(kBatchHeaderBytes)),
                      codec);
}

Result<std::string> recompressed(const RecordBatchView& batch, CompressionTarget target,
                                 std::size_t max_bytes) {
    const auto input =
        Decompressor::open(batch.compression(), batch.records(), kMaxDecompressedBytes);
    if (input == nullptr) return Error{Errc::kUnsupported, "the record batch has an unknown codec"};
    std::string made(as_text(batch.bytes().first(kBatchHeaderBytes)));
    WALRUS_RETURN_IF_ERROR(compress_into(made, target, *input, max_bytes));
    made.shrink_to_fit();  // The batch may be kept for long, and only its size is accounted for.
    return with_codec(std::move(made), target.codec);
}

std::uint64_t batch_size_bytes(Bytes bytes) {
    if (bytes.size() < kLengthCountsFrom) return 0;
    const auto length = load_be<std::int32_t>(bytes.data() + kLength);
    return kLengthCountsFrom + static_cast<std::uint64_t>(std::max(length, 0));
}

std::uint32_t stored_crc(const RecordBatchView& batch) {
    return load_be<std::uint32_t>(batch.bytes().data() + kCrc);
}

void set_producer(MutableBytes batch, const BatchProducer& producer) {
    WALRUS_ASSERT(batch.size() >= kBatchHeaderBytes);
    const auto attributes = load_be<std::uint16_t>(batch.data() + kAttributes);
    const auto others = static_cast<std::uint16_t>(attributes & ~kTransactionalBit);
    const std::uint16_t bit = producer.is_transactional ? kTransactionalBit : std::uint16_t{};
    store_be(batch.data() + kAttributes, static_cast<std::uint16_t>(others | bit));
    store_be(batch.data() + kProducerId, producer.id);
    store_be(batch.data() + kProducerEpoch, producer.epoch);
    store_be(batch.data() + kBaseSequence, producer.base_sequence);
    renew_crc(batch);
}

Result<std::string> with_own_times(const RecordBatchView& batch) {
    if (!batch.has_append_time()) return std::string(as_text(batch.bytes()));
    return batch_from(batch, batch.base_offset());
}

Status for_each_record(const RecordBatchView& batch, std::int64_t from,
                       const std::function<void(const Record&)>& each) {
    auto reader = RecordReader::open(batch);
    if (!reader) return std::move(reader).error();
    reader->begin_at(from);
    for (Record record;;) {
        const auto found = reader->next(record);
        if (!found) return found.error();
        if (!*found) return {};
        each(record);
    }
}

Result<std::string> batch_from(const RecordBatchView& batch, std::int64_t offset) {
    RecordBatchBuilder builder;
    WALRUS_RETURN_IF_ERROR(for_each_record(batch, offset, [&](const Record& record) {
        builder.skip_to(static_cast<std::int32_t>(record.offset - offset));
        builder.add(record);
    }));
    builder.skip_to(static_cast<std::int32_t>(batch.last_offset() + 1 - offset));
    const Compression codec = builder.record_count() > 0 ? batch.compression() : Compression::kNone;
    std::string made = compressed(std::move(builder).finish(), codec);
    place_batch(std::as_writable_bytes(std::span(made)), offset, batch.leader_epoch());
    return made;
}

Result<std::string> batch_tail(const RecordBatchView& batch, std::int64_t offset) {
    Result<std::string> tail = batch_from(batch, offset);
    if (!tail) return tail;
    const MutableBytes bytes = std::as_writable_bytes(std::span(*tail));
    const std::byte* const source = batch.bytes().data();
    const int flags =
        load_be<std::uint16_t>(source + kAttributes) & (kAppendTimeBit | kTransactionalBit);
    store_be(
        bytes.data() + kAttributes,
        static_cast<std::uint16_t>(flags | load_be<std::uint16_t>(bytes.data() + kAttributes)));
    std::copy(source + kProducerId, source + kBaseSequence, bytes.data() + kProducerId);
    if (const auto sequence = load_be<std::int32_t>(source + kBaseSequence); sequence >= 0)
        store_be(
            bytes.data() + kBaseSequence,
            static_cast<std::int32_t>((sequence + (offset - batch.base_offset())) & INT32_MAX));
    renew_crc(bytes);
    return tail;
}

std::string gap_batch(std::int64_t offset, std::int32_t count) {
    RecordBatchBuilder builder;
    builder.skip_to(count);
    std::string made = std::move(builder).finish();
    place_batch(std::as_writable_bytes(std::span(made)), offset, -1);
    return made;
}

}  // namespace walrus::records
