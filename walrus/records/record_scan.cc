#include "walrus/records/record_scan.h"

#include <algorithm>
#include <bit>
#include <string>

#include "walrus/base/bytes.h"
#include "walrus/records/batch_layout.h"

namespace walrus::records {
namespace {

struct Deltas {
    std::int64_t timestamp = 0;
    std::int32_t offset = 0;
    std::int32_t alike = 0;  // So many records behind it have its time and the next offsets.
};

// Where things are in a record.
struct Shape {
    const std::byte* begin = nullptr;
    const std::byte* offset = nullptr;
    const std::byte* key = nullptr;
    const std::byte* value_length = nullptr;
    const std::byte* value = nullptr;
    const std::byte* end = nullptr;
};

constexpr std::ptrdiff_t kLongestNumber = 10;
constexpr std::uint64_t kShortestRecord = 6;  // Behind its length: a byte of each field.
constexpr std::ptrdiff_t kRecordsAhead = 4;
constexpr std::uint64_t kNull = 1;                     // -1, as a length is coded.
constexpr std::uint64_t kTooLong = ~std::uint64_t{0};  // No number of up to nine bytes is that.

// A number as it is coded (varint.h), without a look at where the bytes end.
[[gnu::always_inline]] inline const std::byte* take_coded(const std::byte* at,
                                                          std::uint64_t& coded) {
    coded = static_cast<std::uint64_t>(at[0]);
    if (coded < 0x80) return at + 1;
    // Each byte takes away the mark that the one before has left in the sum.
    auto byte = static_cast<std::uint64_t>(at[1]);
    coded += (byte - 1) << 7;
    if (byte < 0x80) [[likely]]
        return at + 2;
    at += 2;
    for (unsigned shift = 14; shift < 63; shift += 7) {
        byte = static_cast<std::uint64_t>(*at++);
        coded += (byte - 1) << shift;
        if (byte < 0x80) return at;
    }
    coded = kTooLong;
    return at;
}

// What a coded number says if it is not negative; else more than any batch has bytes.
constexpr std::uint64_t as_length(std::uint64_t coded) {
    return std::rotr(coded, 1);
}

constexpr std::int64_t decoded(std::uint64_t coded) {
    return static_cast<std::int64_t>(coded >> 1) ^ -static_cast<std::int64_t>(coded & 1);
}

// Without it the processor waits for memory at each record.  Those of a batch tend to have one
// size, so it is known where the next ones begin; an address behind the batch does no harm.
inline void look_ahead(const std::byte* record, std::ptrdiff_t size) {
    const std::uintptr_t ahead = reinterpret_cast<std::uintptr_t>(record) +
                                 static_cast<std::uintptr_t>(kRecordsAhead * size);
    __builtin_prefetch(reinterpret_cast<const void*>(ahead));  // NOLINT(performance-no-int-to-ptr)
}

// Takes records from bytes that come in one piece or, from a decompressor, in several.
class Scanner {
public:
    explicit Scanner(Bytes bytes) : at_(bytes.data()), end_(at_ + bytes.size()), began_(at_) {}
    explicit Scanner(Decompressor& pieces) : pieces_(&pieces) {}

    // Takes usual records (below) up to `count` in all, of which `read` were taken.  False: `each`
    // wants no more.
    template <class Each>
    bool take_usual(std::int32_t count, std::int32_t& read, Each& each);
    // False: it is malformed, or there is none.
    bool take_one(Deltas& deltas);
    bool is_at_end() { return at_ == end_ && !refill() && status_.has_value(); }
    // What the decompressor said.
    const Status& status() const { return status_; }

private:
    std::int32_t i32() { return static_cast<std::int32_t>(number(32)); }
    std::int64_t number(unsigned bits);
    void skip(std::int64_t count);
    void skip_text(std::int32_t shortest);
    unsigned byte();
    bool refill();
    void fail() {
        ok_ = false;
        at_ = end_;
    }
    std::uint64_t position() const { return before_ + static_cast<std::uint64_t>(at_ - began_); }

    const std::byte* at_ = nullptr;
    const std::byte* end_ = nullptr;
    const std::byte* began_ = nullptr;  // Of this piece;
    std::uint64_t before_ = 0;          // so many bytes were before it.
    Decompressor* pieces_ = nullptr;
    Status status_;
    bool ok_ = true;  // Of the record that is being taken.
};

// A record without headers that lies whole between `shape.begin` and `end`.  False: it is another
// kind, or malformed.  Its last byte, the number of its headers, is 0: no number that begins before
// it reaches past it.
[[gnu::always_inline]] inline bool usual_record(Shape& shape, const std::byte* end,
                                                Deltas& deltas) {
    if (end - shape.begin < kLongestNumber) return false;
    std::uint64_t length = 0;
    std::uint64_t timestamp = 0;
    std::uint64_t offset = 0;
    std::uint64_t key = 0;
    std::uint64_t value = 0;
    const std::byte* at = take_coded(shape.begin, length);
    if (as_length(length) > static_cast<std::uint64_t>(end - at)) return false;
    const std::byte* const last = at + as_length(length) - 1;
    if (as_length(length) < kShortestRecord || *last != std::byte{0}) return false;
    at = shape.offset = take_coded(at + 1, timestamp);
    if (at >= last || timestamp == kTooLong) return false;
    at = take_coded(at, offset);
    if (at >= last || offset >> 32 != 0) return false;
    at = shape.key = take_coded(at, key);
    if (at >= last) return false;
    if (key != kNull) {
        if (as_length(key) >= static_cast<std::uint64_t>(last - at)) return false;
        at += as_length(key);
    }
    shape.value_length = at;
    at = shape.value = take_coded(at, value);
    if (at > last || value != 2 * static_cast<std::uint64_t>(last - at)) [[unlikely]] {
        if (value != kNull || at != last) return false;
    }
    deltas = {decoded(timestamp), static_cast<std::int32_t>(decoded(offset))};
    shape.end = last + 1;
    return true;
}

// How many of the next `most` records differ from this usual one in nothing but what their keys and
// values hold and in their offsets, which count up.  It is enough to compare their numbers as
// bytes, as long as only the first byte of the offset changes.
[[gnu::noinline]] std::int32_t count_alike(Shape shape, const std::byte* end, std::int32_t most) {
    const std::ptrdiff_t size = shape.end - shape.begin;
    const std::ptrdiff_t head_bytes = shape.key - shape.begin;
    const std::ptrdiff_t length_bytes = shape.value - shape.value_length;
    const auto low = static_cast<std::int32_t>(*shape.offset & std::byte{0x7F});
    if (size < 8 || head_bytes > 8 || length_bytes > 4 || low % 2 != 0) return 0;
    const std::ptrdiff_t count =
        std::min<std::ptrdiff_t>({most, (0x7F - low) / 2, (end - shape.end) / size});
    const std::byte* const stop = shape.end + count * size;

    const std::uint64_t head_mask = ~std::uint64_t{0} >> (64 - 8 * head_bytes);
    const std::uint64_t step = std::uint64_t{2} << (8 * (shape.offset - shape.begin));
    std::uint64_t head = load_le<std::uint64_t>(shape.begin) & head_mask;
    // The value's length is in the four bytes before the value.
    const std::ptrdiff_t length_at = shape.value - shape.begin - 4;
    const std::uint32_t length_mask = ~std::uint32_t{0} << (32 - 8 * length_bytes);
    const std::uint32_t length = load_le<std::uint32_t>(shape.value - 4) & length_mask;
    const std::byte* at = shape.end;
    for (; at != stop; at += size) {
        look_ahead(at, size);
        head += step;
        if ((load_le<std::uint64_t>(at) & head_mask) != head ||
            (load_le<std::uint32_t>(at + length_at) & length_mask) != length ||
            at[size - 1] != std::byte{0})
            break;
    }
    return static_cast<std::int32_t>((at - shape.end) / size);
}

// The tight loop.
template <class Each>
bool Scanner::take_usual(std::int32_t count, std::int32_t& read, Each& each) {
    Shape shape{.begin = at_};
    bool goes_on = true;
    Deltas deltas;
    while (goes_on && read < count && usual_record(shape, end_, deltas)) {
        const std::ptrdiff_t size = shape.end - shape.begin;
        look_ahead(shape.end, size);
        if (++read < count && shape.end != end_ && *shape.end == *shape.begin)
            deltas.alike = count_alike(shape, end_, count - read);
        read += deltas.alike;
        shape.begin = shape.end + deltas.alike * size;
        goes_on = each(deltas);
    }
    at_ = shape.begin;
    return goes_on;
}

// A field that reaches past the record's end shows in where the last one ends.
bool Scanner::take_one(Deltas& deltas) {
    const std::int32_t length = i32();
    const std::uint64_t begin = position();
    skip(1);  // Attributes: no bit of them is in use.
    deltas.timestamp = number(64);
    deltas.offset = i32();
    skip_text(-1);
    skip_text(-1);
    const std::int32_t headers = i32();
    for (std::int32_t i = 0; i < headers && ok_; ++i) {
        skip_text(0);
        skip_text(-1);
    }
    return ok_ && headers >= 0 && length >= 0 &&
           position() - begin == static_cast<std::uint64_t>(length);
}

std::int64_t Scanner::number(unsigned bits) {
    std::uint64_t coded = 0;
    for (unsigned shift = 0; shift < bits; shift += 7) {
        const std::uint64_t next = byte();
        const std::uint64_t low = next & 0x7F;
        if (shift + 7 > bits && low >> (bits - shift) != 0) break;
        coded |= low << shift;
        if (next < 0x80) return ok_ ? decoded(coded) : 0;
    }
    fail();
    return 0;
}

void Scanner::skip(std::int64_t count) {
    while (count > end_ - at_) {
        count -= end_ - at_;
        at_ = end_;
        if (!refill()) return fail();
    }
    at_ += count;
}

// Bytes behind their length; -1 is null.
void Scanner::skip_text(std::int32_t shortest) {
    const std::int32_t length = i32();
    if (length < shortest) return fail();
    if (length > 0) skip(length);
}

unsigned Scanner::byte() {
    if (at_ != end_ || refill()) return static_cast<unsigned>(*at_++);
    fail();
    return 0;
}

bool Scanner::refill() {
    if (pieces_ == nullptr || !ok_) return false;
    before_ = position();
    const Result<Bytes> piece = pieces_->next();
    if (!piece) status_ = piece.error();
    at_ = began_ = piece ? piece->data() : nullptr;
    end_ = piece ? at_ + piece->size() : nullptr;
    return at_ != end_;
}

// Calls `each(deltas)` for every record but those that are alike, until it says false.
template <class Each>
Status walk(const RecordBatchView& batch, std::size_t max_bytes, Each&& each) {
    const bool is_plain = batch.compression() == Compression::kNone;
    const auto pieces =
        is_plain ? nullptr : Decompressor::open(batch.compression(), batch.records(), max_bytes);
    Scanner in = is_plain ? Scanner(batch.records()) : Scanner(*pieces);
    const std::int32_t count = batch.record_count();
    Deltas deltas;
    std::int32_t read = 0;
    while (read < count) {
        if (!in.take_usual(count, read, each)) return {};
        if (read == count || !in.take_one(deltas)) break;
        ++read;
        if (!each(deltas)) return {};
    }
    if (read == count && in.is_at_end()) return {};
    return in.status() ? malformed_record(batch, read) : in.status();
}

}  // namespace

Error malformed_record(const RecordBatchView& batch, std::int32_t record) {
    return {Errc::kCorruption, "record batch: at offset " + std::to_string(batch.base_offset()) +
                                   ": record " + std::to_string(record) + " is malformed"};
}

Result<std::int64_t> scan_records(const RecordBatchView& batch, std::size_t max_bytes) {
    const std::int64_t base = batch.base_timestamp();
    std::int64_t latest = kNoTimestamp;
    std::int32_t next = 0;
    bool is_in_order = true;
    std::int64_t skipped = 0;  // Offsets without a record, so far.
    const std::int64_t gaps = batch.offset_count() - batch.record_count();
    WALRUS_RETURN_IF_ERROR(walk(batch, max_bytes, [&](const Deltas& deltas) {
        latest = std::max(latest, batch_layout::wrapping_add(base, deltas.timestamp));
        const std::int64_t ahead = std::int64_t{deltas.offset} - next;
        if (ahead != skipped) [[unlikely]] {
            is_in_order = ahead > skipped && ahead <= gaps;
            if (!is_in_order) return false;
            skipped = ahead;
        }
        next += 1 + deltas.alike;
        return true;
    }));
    if (!is_in_order) return malformed_record(batch, next);
    return latest;
}

Result<std::optional<RecordTime>> find_record(const RecordBatchView& batch, std::int64_t from,
                                              std::int64_t timestamp_ms, std::size_t max_bytes) {
    std::optional<RecordTime> found;
    const auto time_of = [&](const Deltas& deltas) {
        if (batch.has_append_time()) return batch.max_timestamp();
        return batch_layout::wrapping_add(batch.base_timestamp(), deltas.timestamp);
    };
    WALRUS_RETURN_IF_ERROR(walk(batch, max_bytes, [&](const Deltas& deltas) {
        // Distances are compared, because a producer's base offset may be close to wrapping around.
        const std::int64_t offset = batch_layout::wrapping_add(batch.base_offset(), deltas.offset);
        const std::int64_t skipped = batch_layout::wrapping_subtract(from, offset);
        if (skipped <= deltas.alike && time_of(deltas) >= timestamp_ms)
            found = RecordTime{skipped > 0 ? from : offset, time_of(deltas)};
        return !found;
    }));
    return found;
}

}  // namespace walrus::records
