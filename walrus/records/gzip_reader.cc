#include "walrus/records/gzip_reader.h"

#include <isa-l/crc.h>

#include <algorithm>
#include <cstring>
#include <limits>

#include "walrus/base/assert.h"

namespace walrus::records {
namespace {

// ISA-L needs several microseconds to start a block.  So zlib decodes an input that is shorter than
// this, and everything after a block that was.
constexpr std::size_t kSmallBlockBytes = 1024;

// Bits of z_stream::data_type.
constexpr int kZlibIsBeforeBlock = 128;
constexpr int kZlibIsAfterBlockHeader = 256;

// Both libraries take their input through pointers that are not const.
std::uint8_t* as_octets(const std::byte* bytes) {
    return reinterpret_cast<std::uint8_t*>(const_cast<std::byte*>(bytes));
}

}  // namespace

GzipReader::GzipReader() {
    WALRUS_ASSERT(inflateInit2(&zlib_, MAX_WBITS) == Z_OK);
    isal_inflate_init(&isal_);
}

GzipReader::~GzipReader() {
    inflateEnd(&zlib_);
}

void GzipReader::start(Bytes input) {
    constexpr int kGzipOnly = 16 + MAX_WBITS;
    input_ = input;
    step_ = Step::kFailed;
    had_small_block_ = false;
    filled_bytes_ = isal_blocks_ = 0;
    crc_ = size_bytes_ = 0;
    if (input.size() > std::numeric_limits<uInt>::max()) return;
    WALRUS_ASSERT(inflateReset2(&zlib_, kGzipOnly) == Z_OK);
    zlib_.next_in = as_octets(input.data());
    zlib_.avail_in = static_cast<uInt>(input.size());
    zlib_.next_out = as_octets(window_.data());
    zlib_.avail_out = 0;
    if (inflate(&zlib_, Z_BLOCK) != Z_OK || (zlib_.data_type & kZlibIsBeforeBlock) == 0) return;
    position_bits_ = 8 * std::uint64_t{input.size() - zlib_.avail_in};
    step_ = Step::kBlockHeader;
}

std::optional<Bytes> GzipReader::next() {
    if (filled_bytes_ == window_.size()) {
        std::memcpy(window_.data(), history().data(), kHistoryBytes);
        filled_bytes_ = kHistoryBytes;
    }
    const std::size_t begin = filled_bytes_;
    while (step_ < Step::kTrailer && filled_bytes_ < window_.size()) {
        step_ = step_ == Step::kBlockHeader ? read_block_header()
                : step_ == Step::kIsalBlock ? read_isal_block()
                                            : read_zlib_rest();
    }
    const Bytes piece = Bytes{window_}.subspan(begin, filled_bytes_ - begin);
    crc_ = crc32_gzip_refl(crc_, as_octets(piece.data()), piece.size());
    size_bytes_ += static_cast<std::uint32_t>(piece.size());
    if (step_ == Step::kTrailer) step_ = read_trailer();
    if (step_ == Step::kFailed) return std::nullopt;
    return piece;
}

MutableBytes GzipReader::history() {
    return MutableBytes{window_}.first(filled_bytes_).last(std::min(filled_bytes_, kHistoryBytes));
}

GzipReader::Step GzipReader::read_block_header() {
    if (position_bits_ / 8 >= input_.size()) return Step::kFailed;
    // A block can start in the middle of a byte.
    const int first_bit_count = 8 - static_cast<int>(position_bits_ % 8);
    const int first_bits = std::to_integer<int>(input_[position_bits_ / 8]) >> position_bits_ % 8;
    const Bytes rest = input_.subspan(position_bits_ / 8 + 1);
    std::uint8_t* const dictionary = as_octets(history().data());
    const auto dictionary_bytes = static_cast<std::uint32_t>(history().size());

    WALRUS_ASSERT(inflateReset2(&zlib_, -MAX_WBITS) == Z_OK);
    WALRUS_ASSERT(inflatePrime(&zlib_, first_bit_count, first_bits) == Z_OK);
    zlib_.next_in = as_octets(rest.data());
    zlib_.avail_in = static_cast<uInt>(rest.size());
    if (had_small_block_ || rest.size() < kSmallBlockBytes) {
        const bool is_set = inflateSetDictionary(&zlib_, dictionary, dictionary_bytes) == Z_OK;
        return is_set ? Step::kZlibRest : Step::kFailed;
    }
    zlib_.avail_out = 0;
    // Z_BUF_ERROR means that the first bits were the whole header.
    const int status = inflate(&zlib_, Z_TREES);
    if ((status != Z_OK && status != Z_BUF_ERROR) ||
        (zlib_.data_type & kZlibIsAfterBlockHeader) == 0)
        return Step::kFailed;

    isal_inflate_reset(&isal_);
    if (isal_inflate_set_dict(&isal_, dictionary, dictionary_bytes) != COMP_OK)
        return Step::kFailed;
    // The first bit marks the last block.  Setting it makes ISA-L stop at the end of this block.
    is_last_block_ = (first_bits & 1) != 0;
    isal_.read_in = static_cast<std::uint64_t>(first_bits | 1);
    isal_.read_in_length = first_bit_count;
    isal_.next_in = as_octets(rest.data());
    isal_.avail_in = static_cast<std::uint32_t>(rest.size());
    ++isal_blocks_;
    return Step::kIsalBlock;
}

GzipReader::Step GzipReader::read_isal_block() {
    isal_.next_out = as_octets(window_.data() + filled_bytes_);
    isal_.avail_out = static_cast<std::uint32_t>(window_.size() - filled_bytes_);
    if (isal_inflate(&isal_) != ISAL_DECOMP_OK) return Step::kFailed;
    filled_bytes_ = window_.size() - isal_.avail_out;
    if (isal_.block_state != ISAL_BLOCK_FINISH)
        return isal_.avail_out == 0 ? Step::kIsalBlock : Step::kFailed;
    const std::uint64_t end_bits = 8 * std::uint64_t{input_.size() - isal_.avail_in} -
                                   static_cast<std::uint64_t>(isal_.read_in_length);
    had_small_block_ = end_bits - position_bits_ < 8 * kSmallBlockBytes;
    position_bits_ = end_bits;
    return is_last_block_ ? Step::kTrailer : Step::kBlockHeader;
}

GzipReader::Step GzipReader::read_zlib_rest() {
    zlib_.next_out = as_octets(window_.data() + filled_bytes_);
    zlib_.avail_out = static_cast<uInt>(window_.size() - filled_bytes_);
    const int status = inflate(&zlib_, Z_NO_FLUSH);
    filled_bytes_ = window_.size() - zlib_.avail_out;
    if (status != Z_STREAM_END) return status == Z_OK ? Step::kZlibRest : Step::kFailed;
    position_bits_ = 8 * std::uint64_t{input_.size() - zlib_.avail_in};
    return Step::kTrailer;
}

GzipReader::Step GzipReader::read_trailer() const {
    constexpr std::size_t kTrailerBytes = 8;
    if ((position_bits_ + 7) / 8 + kTrailerBytes != input_.size()) return Step::kFailed;
    const std::byte* const trailer = input_.last(kTrailerBytes).data();
    const bool is_intact = load_le<std::uint32_t>(trailer) == crc_ &&
                           load_le<std::uint32_t>(trailer + sizeof crc_) == size_bytes_;
    return is_intact ? Step::kEnd : Step::kFailed;
}

}  // namespace walrus::records
