// The compressing side of compression.h.
#include <lz4frame.h>
#include <lz4hc.h>
#include <snappy.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/base/big_endian.h"
#include "walrus/records/compression.h"

namespace walrus::records {
namespace {

// Kafka uses the fast LZ4 compressor for its default level, and LZ4 HC for all other levels.
constexpr int kFastLz4Level = 9;

// Each encoder appends the compressed form of the next chunk to `out`.
class GzipEncoder {
public:
    explicit GzipEncoder(int level) {
        WALRUS_ASSERT(deflateInit2(&stream_, level, Z_DEFLATED, 16 + MAX_WBITS, 8,
                                   Z_DEFAULT_STRATEGY) == Z_OK);
    }
    ~GzipEncoder() { deflateEnd(&stream_); }
    GzipEncoder(const GzipEncoder&) = delete;
    GzipEncoder& operator=(const GzipEncoder&) = delete;

    void operator()(Bytes chunk, bool is_last, std::string& out) {
        const std::size_t space = deflateBound(&stream_, chunk.size());
        stream_.next_in = reinterpret_cast<Bytef*>(const_cast<std::byte*>(chunk.data()));
        stream_.avail_in = static_cast<uInt>(chunk.size());
        do {
            out.resize(out.size() + space);
            stream_.next_out = reinterpret_cast<Bytef*>(&out[out.size() - space]);
            stream_.avail_out = static_cast<uInt>(space);
            WALRUS_ASSERT(deflate(&stream_, is_last ? Z_FINISH : Z_NO_FLUSH) != Z_STREAM_ERROR);
            out.erase(out.size() - stream_.avail_out);
        } while (stream_.avail_out == 0);
    }

private:
    z_stream stream_{};
};

// A single chunk is written raw, as librdkafka does it.  Several need the frames of snappy-java.
class SnappyEncoder {
public:
    void operator()(Bytes chunk, bool is_last, std::string& out) {
        constexpr std::string_view kJavaHeader("\x82SNAPPY\0\0\0\0\1\0\0\0\1", 16);
        if (!is_last && !std::exchange(is_framed_, true)) out += kJavaHeader;
        std::string block;
        snappy::Compress(as_text(chunk).data(), chunk.size(), &block);
        if (is_framed_) {
            std::byte length[sizeof(std::uint32_t)];
            store_be(length, static_cast<std::uint32_t>(block.size()));
            out += as_text(length);
        }
        out += block;
    }

private:
    bool is_framed_ = false;
};

class Lz4Encoder {
public:
    explicit Lz4Encoder(int level) {
        preferences_.frameInfo.blockMode = LZ4F_blockIndependent;  // Java's client reads no others.
        preferences_.autoFlush = 1;
        if (level != kFastLz4Level)
            preferences_.compressionLevel = std::clamp(level, LZ4HC_CLEVEL_MIN, LZ4HC_CLEVEL_MAX);
        WALRUS_ASSERT(LZ4F_isError(LZ4F_createCompressionContext(&context_, LZ4F_VERSION)) == 0);
    }
    ~Lz4Encoder() { LZ4F_freeCompressionContext(context_); }
    Lz4Encoder(const Lz4Encoder&) = delete;
    Lz4Encoder& operator=(const Lz4Encoder&) = delete;

    void operator()(Bytes chunk, bool is_last, std::string& out) {
        std::size_t size = out.size();
        out.resize(size + LZ4F_compressFrameBound(chunk.size(), &preferences_));
        const auto write = [&](auto function, auto... arguments) {
            const std::size_t added =
                function(context_, &out[size], out.size() - size, arguments...);
            WALRUS_ASSERT(LZ4F_isError(added) == 0);
            size += added;
        };
        if (!std::exchange(has_header_, true)) write(LZ4F_compressBegin, &preferences_);
        write(LZ4F_compressUpdate, chunk.data(), chunk.size(), nullptr);
        if (is_last) write(LZ4F_compressEnd, nullptr);
        out.resize(size);
    }

private:
    LZ4F_preferences_t preferences_{};
    LZ4F_cctx* context_ = nullptr;
    bool has_header_ = false;
};

class ZstdEncoder {
public:
    // The window is that of the default level.  The highest levels would need over 600 MB.
    explicit ZstdEncoder(int level) : context_(ZSTD_createCCtx(), &ZSTD_freeCCtx) {
        constexpr int kWindowLog = 21;
        constexpr int kFirstLevelWithLargeTables = 10;
        WALRUS_ASSERT(context_ != nullptr);
        ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, level);
        ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_windowLog, kWindowLog);
        if (level < kFirstLevelWithLargeTables) return;
        ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_hashLog, kWindowLog - 1);
        ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_chainLog, kWindowLog);
    }

    void operator()(Bytes chunk, bool is_last, std::string& out) {
        ZSTD_inBuffer input{chunk.data(), chunk.size(), 0};
        std::size_t unflushed = 0;
        do {
            const std::size_t size = out.size();
            out.resize(size + ZSTD_compressBound(chunk.size()) + unflushed);
            ZSTD_outBuffer output{out.data(), out.size(), size};
            unflushed = ZSTD_compressStream2(context_.get(), &output, &input,
                                             is_last ? ZSTD_e_end : ZSTD_e_continue);
            WALRUS_ASSERT(ZSTD_isError(unflushed) == 0);
            out.resize(output.pos);
        } while (input.pos < input.size || (is_last && unflushed > 0));
    }

private:
    std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context_;
};

// Calls `use` with the encoder of the target.
template <class Use>
auto with_encoder(CompressionTarget target, const Use& use) {
    switch (target.codec) {
        case Compression::kGzip: return use(GzipEncoder(target.level));
        case Compression::kSnappy: return use(SnappyEncoder());
        case Compression::kLz4: return use(Lz4Encoder(target.level));
        case Compression::kZstd: return use(ZstdEncoder(target.level));
        case Compression::kNone: break;
    }
    return use([](Bytes chunk, bool, std::string& out) { out += as_text(chunk); });
}

}  // namespace

std::string compress(Compression codec, Bytes input) {
    const int level = codec == Compression::kGzip  ? Z_BEST_SPEED
                      : codec == Compression::kLz4 ? kFastLz4Level
                                                   : ZSTD_CLEVEL_DEFAULT;
    std::string out;
    with_encoder({codec, level}, [&](auto&& encode) { encode(input, true, out); });
    return out;
}

// Most batches fit into one chunk, so that the codec can size its tables for them.
Status compress_into(std::string& out, CompressionTarget target, Decompressor& input,
                     std::size_t max_bytes) {
    constexpr std::size_t kChunkBytes = 1 << 20;
    return with_encoder(target, [&](auto&& encode) -> Status {
        std::string chunk;
        Bytes unused;
        for (;;) {
            if (unused.empty()) {
                const Result<Bytes> piece = input.next();
                if (!piece) return piece.error();
                unused = *piece;
            }
            if (unused.empty() || chunk.size() == kChunkBytes) {
                encode(as_bytes(chunk), unused.empty(), out);
                if (out.size() > max_bytes)
                    return Error{Errc::kTooLarge, "compress: the result exceeds the size limit"};
                if (unused.empty()) return {};
                chunk.clear();
            }
            const Bytes taken = unused.first(std::min(unused.size(), kChunkBytes - chunk.size()));
            chunk += as_text(taken);
            unused = unused.subspan(taken.size());
        }
    });
}

}  // namespace walrus::records
