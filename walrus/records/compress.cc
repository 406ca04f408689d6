// The packing side of compression.h.
#include <lz4frame.h>
#include <snappy.h>
#include <zlib.h>
#include <zstd.h>

#include "walrus/base/assert.h"
#include "walrus/records/compression.h"

namespace walrus::records {
namespace {

std::string pack_gzip(Bytes input) {
    z_stream stream{};
    WALRUS_ASSERT(deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, 16 + MAX_WBITS, 8,
                               Z_DEFAULT_STRATEGY) == Z_OK);
    std::string out(deflateBound(&stream, input.size()), '\0');
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<std::byte*>(input.data()));
    stream.avail_in = static_cast<uInt>(input.size());
    stream.next_out = reinterpret_cast<Bytef*>(out.data());
    stream.avail_out = static_cast<uInt>(out.size());
    WALRUS_ASSERT(deflate(&stream, Z_FINISH) == Z_STREAM_END);
    out.resize(stream.total_out);
    deflateEnd(&stream);
    return out;
}

std::string pack_snappy(Bytes input) {
    std::string out;
    snappy::Compress(as_text(input).data(), input.size(), &out);
    return out;
}

std::string pack_lz4(Bytes input) {
    LZ4F_preferences_t how{};
    how.frameInfo.blockMode = LZ4F_blockIndependent;  // Java's client reads no others.
    std::string out(LZ4F_compressFrameBound(input.size(), &how), '\0');
    const std::size_t size =
        LZ4F_compressFrame(out.data(), out.size(), input.data(), input.size(), &how);
    WALRUS_ASSERT(LZ4F_isError(size) == 0);
    out.resize(size);
    return out;
}

std::string pack_zstd(Bytes input) {
    std::string out(ZSTD_compressBound(input.size()), '\0');
    const std::size_t size =
        ZSTD_compress(out.data(), out.size(), input.data(), input.size(), ZSTD_CLEVEL_DEFAULT);
    WALRUS_ASSERT(ZSTD_isError(size) == 0);
    out.resize(size);
    return out;
}

}  // namespace

std::string compress(Compression codec, Bytes input) {
    switch (codec) {
        case Compression::kGzip: return pack_gzip(input);
        case Compression::kSnappy: return pack_snappy(input);
        case Compression::kLz4: return pack_lz4(input);
        case Compression::kZstd: return pack_zstd(input);
        case Compression::kNone: break;
    }
    return std::string(as_text(input));
}

}  // namespace walrus::records
