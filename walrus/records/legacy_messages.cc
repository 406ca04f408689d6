#include "walrus/records/legacy_messages.h"

#include <fmt/format.h>
#include <xxhash.h>
#include <zlib.h>

#include <vector>

#include "walrus/base/big_endian.h"
#include "walrus/records/batch_copy.h"
#include "walrus/records/sparse_writer.h"

namespace walrus::records {
namespace {

constexpr std::size_t kLegacyCrcPosition = 12;
constexpr std::size_t kLegacyMagicPosition = 16;
constexpr std::size_t kLegacyHeaderBytes = 18;
constexpr std::size_t kLegacyWrapperBytes = 256 << 20;

struct LegacyMessage {
    Record record = {};
    bool is_v1 = false;
    bool has_append_time = false;
    Compression codec = Compression::kNone;
};

Error invalid_legacy_message(std::string_view cause) {
    return {Errc::kCorruption, fmt::format("invalid message of format v0 or v1: {}", cause)};
}

bool take_legacy_field(Bytes& rest, std::optional<Bytes>& field) {
    if (rest.size() < sizeof(std::int32_t)) return false;
    const auto length = load_be<std::int32_t>(rest.data());
    rest = rest.subspan(sizeof length);
    if (length < 0) return true;
    if (static_cast<std::size_t>(length) > rest.size()) return false;
    field = rest.first(static_cast<std::size_t>(length));
    rest = rest.subspan(field->size());
    return true;
}

Result<LegacyMessage> take_legacy_message(Bytes& bytes) {
    if (!starts_with_legacy_message(bytes)) return invalid_legacy_message("it is truncated");
    const Bytes whole = bytes.first(batch_size_bytes(bytes));
    bytes = bytes.subspan(whole.size());
    const Bytes checked = whole.subspan(kLegacyMagicPosition);
    if (::crc32_z(0, reinterpret_cast<const Bytef*>(checked.data()), checked.size()) !=
        load_be<std::uint32_t>(&whole[kLegacyCrcPosition]))
        return invalid_legacy_message("the checksum does not match");
    const auto attributes = load_be<std::uint8_t>(&checked[1]);
    LegacyMessage message{
        .record = {.offset = load_be<std::int64_t>(whole.data()), .timestamp_ms = -1},
        .is_v1 = checked[0] == std::byte{1},
        .has_append_time = (attributes & 8) != 0,
        .codec = static_cast<Compression>(attributes & 7)};
    Bytes rest = whole.subspan(kLegacyHeaderBytes);
    if (message.is_v1 && rest.size() >= sizeof(std::int64_t)) {
        message.record.timestamp_ms = load_be<std::int64_t>(rest.data());
        rest = rest.subspan(sizeof(std::int64_t));
    }
    if (!take_legacy_field(rest, message.record.key) ||
        !take_legacy_field(rest, message.record.value) || message.codec > Compression::kLz4 ||
        message.record.offset < 0 || message.record.offset > INT64_MAX / 4)
        return invalid_legacy_message("a field is out of range");
    return message;
}

// Format v0 computes the checksum of an LZ4 frame's header over the wrong bytes (KIP-57).
void repair_lz4_header(std::string& frame) {
    constexpr std::size_t kDescriptor = 4;
    constexpr int kHasContentSize = 8;
    if (frame.size() <= kDescriptor) return;
    const std::size_t size = (frame[kDescriptor] & kHasContentSize) != 0 ? 10 : 2;
    if (frame.size() > kDescriptor + size)
        frame[kDescriptor + size] = static_cast<char>(XXH32(&frame[kDescriptor], size, 0) >> 8);
}

Result<std::string> batch_of_legacy_records(const std::vector<Record>& all, Compression codec) {
    RecordBatchBuilder builder;
    const std::int64_t base = all.front().offset;
    std::int64_t previous = -1;
    for (const Record& record : all) {
        if (record.offset <= previous || record.offset - base >= INT32_MAX)
            return invalid_legacy_message("the offsets are out of order");
        previous = record.offset;
        builder.skip_to(static_cast<std::int32_t>(record.offset - base));
        builder.add(record);
    }
    std::string batch = compressed(std::move(builder).finish(), codec);
    place_batch(std::as_writable_bytes(std::span(batch)), base, -1);
    return batch;
}

Result<std::string> batch_of_wrapper(const LegacyMessage& wrapper) {
    std::string packed(as_text(wrapper.record.value.value_or(Bytes())));
    if (!wrapper.is_v1 && wrapper.codec == Compression::kLz4) repair_lz4_header(packed);
    const auto inner = decompress(wrapper.codec, as_bytes(packed), kLegacyWrapperBytes);
    if (!inner) return inner.error();
    std::vector<Record> all;
    for (Bytes rest = as_bytes(*inner); all.empty() || !rest.empty();) {
        const auto message = take_legacy_message(rest);
        if (!message) return message.error();
        if (message->codec != Compression::kNone)
            return invalid_legacy_message("a wrapper contains another wrapper");
        all.push_back(message->record);
    }
    const std::int64_t shift = wrapper.is_v1 ? wrapper.record.offset - all.back().offset : 0;
    for (Record& record : all) {
        record.offset += shift;
        if (wrapper.has_append_time) record.timestamp_ms = wrapper.record.timestamp_ms;
    }
    return batch_of_legacy_records(all, wrapper.codec);
}

}  // namespace

bool starts_with_legacy_message(Bytes bytes) {
    const std::uint64_t size = batch_size_bytes(bytes);
    return size >= kLegacyHeaderBytes && size <= bytes.size() &&
           bytes[kLegacyMagicPosition] <= std::byte{1};
}

Result<std::string> take_legacy_messages(Bytes& bytes) {
    const std::size_t size_before = bytes.size();
    const auto first = take_legacy_message(bytes);
    if (!first) return first.error();
    if (first->codec != Compression::kNone) return batch_of_wrapper(*first);
    std::vector<Record> all = {first->record};
    for (Bytes rest = bytes; starts_with_legacy_message(rest); bytes = rest) {
        const auto next = take_legacy_message(rest);
        if (!next) return next.error();
        if (next->codec != Compression::kNone ||
            size_before - rest.size() > SparseWriter::kBatchBytes ||
            next->record.offset - first->record.offset >= SparseWriter::kMostOffsets)
            break;
        all.push_back(next->record);
    }
    return batch_of_legacy_records(all, Compression::kNone);
}

}  // namespace walrus::records
