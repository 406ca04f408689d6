#include "walrus/records/compression.h"

#include <lz4frame.h>
#include <snappy.h>
#include <zstd.h>

#include <algorithm>
#include <array>
#include <utility>

#include "walrus/base/big_endian.h"
#include "walrus/records/gzip_reader.h"

namespace walrus::records {
namespace {

constexpr std::size_t kPiece = std::size_t{64} << 10;
// Of what cannot be unpacked in pieces.
constexpr std::size_t kMostAtOnce = std::size_t{64} << 20;

// Returns this thread's unused decompression context, which may be null.  Creating a context costs
// more than decompressing a small batch.  Only a context that has completed its frame is kept, so
// a corrupt batch cannot affect the next one.
template <class Context>
Context& spare_context() {
    thread_local Context spare;
    return spare;
}

// The memory for one decompressed piece.  Each thread reuses it, because freeing a block of this
// size makes glibc merge all its small free blocks.
class PieceBuffer {
public:
    PieceBuffer() : bytes_(std::move(spare_context<Memory>())) {
        if (bytes_ == nullptr) bytes_ = std::make_unique_for_overwrite<Memory::element_type>();
    }
    ~PieceBuffer() { spare_context<Memory>() = std::move(bytes_); }
    PieceBuffer(const PieceBuffer&) = delete;
    PieceBuffer& operator=(const PieceBuffer&) = delete;

    std::byte* data() { return bytes_->data(); }
    Bytes first(std::size_t count) const { return Bytes{*bytes_}.first(count); }

private:
    using Memory = std::unique_ptr<std::array<std::byte, kPiece>>;
    Memory bytes_;
};

Error corrupt(const char* codec) {
    return {Errc::kCorruption,
            std::string("decompress: ") + codec + ": the data is corrupt or truncated"};
}

Error too_large() {
    return {Errc::kTooLarge, "decompress: the uncompressed records exceed the size limit"};
}

class Plain final : public Decompressor {
public:
    Plain(Bytes input, std::size_t max_bytes) : Decompressor(max_bytes), input_(input) {}

private:
    Result<Bytes> make_piece() override { return std::exchange(input_, Bytes{}); }

    Bytes input_;
};

class Gunzip final : public Decompressor {
public:
    Gunzip(Bytes input, std::size_t max_bytes)
        : Decompressor(max_bytes), reader_(std::move(spare_context<Context>())) {
        if (reader_ == nullptr) reader_ = std::make_unique<GzipReader>();
        reader_->start(input);
    }
    // GzipReader::start() resets the reader, so it is kept after an error too.
    ~Gunzip() override { spare_context<Context>() = std::move(reader_); }

private:
    Result<Bytes> make_piece() override {
        const std::optional<Bytes> piece = reader_->next();
        if (!piece) return corrupt("gzip");
        return *piece;
    }

    using Context = std::unique_ptr<GzipReader>;
    Context reader_;
};

// snappy-java: magic, two version numbers, then blocks, each behind its length.
class Unsnap final : public Decompressor {
public:
    Unsnap(Bytes input, std::size_t max_bytes) : Decompressor(max_bytes), input_(input) {
        constexpr std::string_view kJavaMagic("\x82SNAPPY\0", 8);
        is_framed_ = as_text(input).starts_with(kJavaMagic);
    }

private:
    Result<Bytes> make_piece() override {
        constexpr std::size_t kJavaHeader = 8 + 4 + 4;
        if (!is_framed_) {
            if (std::exchange(began_, true)) return Bytes{};
            return unpack(input_);
        }
        if (!std::exchange(began_, true)) {
            if (input_.size() < kJavaHeader) return corrupt("snappy");
            input_ = input_.subspan(kJavaHeader);
        }
        for (;;) {  // A block may hold nothing, which is not the end.
            if (input_.empty()) return Bytes{};
            if (input_.size() < sizeof(std::uint32_t)) return corrupt("snappy");
            const auto length = load_be<std::uint32_t>(input_.data());
            input_ = input_.subspan(sizeof(std::uint32_t));
            if (length > input_.size()) return corrupt("snappy");
            const Result<Bytes> piece = unpack(input_.first(length));
            input_ = input_.subspan(length);
            if (!piece || !piece->empty()) return piece;
        }
    }

    Result<Bytes> unpack(Bytes block) {
        const std::string_view text = as_text(block);
        std::size_t length = 0;
        if (!snappy::GetUncompressedLength(text.data(), text.size(), &length))
            return corrupt("snappy");
        // An element of two bytes yields at most 64, so a longer claim is false.
        if (length > 32 * text.size()) return corrupt("snappy");
        if (length > std::min(left_bytes(), kMostAtOnce)) return too_large();
        piece_.resize(length);
        if (!snappy::RawUncompress(text.data(), text.size(), piece_.data()))
            return corrupt("snappy");
        return as_bytes(piece_);
    }

    Bytes input_;
    bool is_framed_ = false;
    bool began_ = false;
    std::string piece_;
};

class Unlz4 final : public Decompressor {
public:
    Unlz4(Bytes input, std::size_t max_bytes)
        : Decompressor(max_bytes), context_(std::move(spare_context<Context>())), input_(input) {
        LZ4F_dctx* made = nullptr;
        if (context_ == nullptr &&
            !LZ4F_isError(LZ4F_createDecompressionContext(&made, LZ4F_VERSION)))
            context_.reset(made);
    }
    ~Unlz4() override {
        if (hint_ == 0) spare_context<Context>() = std::move(context_);
    }

private:
    Result<Bytes> make_piece() override {
        if (context_ == nullptr) return corrupt("lz4");
        while (hint_ != 0) {
            std::size_t made = kPiece;
            std::size_t used = input_.size();
            hint_ = LZ4F_decompress(context_.get(), piece_.data(), &made, input_.data(), &used,
                                    nullptr);
            if (LZ4F_isError(hint_)) return corrupt("lz4");
            if (hint_ != 0 && made == 0 && used == 0) return corrupt("lz4");  // It wants more.
            input_ = input_.subspan(used);
            if (made != 0) return piece_.first(made);
        }
        if (!input_.empty()) return corrupt("lz4");
        return Bytes{};
    }

    struct Free {
        void operator()(LZ4F_dctx* context) const { LZ4F_freeDecompressionContext(context); }
    };
    using Context = std::unique_ptr<LZ4F_dctx, Free>;
    Context context_;
    Bytes input_;
    std::size_t hint_ = 1;
    PieceBuffer piece_;
};

class Unzstd final : public Decompressor {
public:
    Unzstd(Bytes input, std::size_t max_bytes)
        : Decompressor(max_bytes),
          context_(std::move(spare_context<Context>())),
          in_{input.data(), input.size(), 0} {
        if (context_ == nullptr) context_.reset(ZSTD_createDCtx());
    }
    ~Unzstd() override {
        constexpr std::size_t kKeptContextBytes = std::size_t{9} << 20;
        if (hint_ == 0 && ZSTD_sizeof_DCtx(context_.get()) <= kKeptContextBytes)
            spare_context<Context>() = std::move(context_);
    }

private:
    Result<Bytes> make_piece() override {
        if (context_ == nullptr) return corrupt("zstd");
        while (hint_ != 0) {
            ZSTD_outBuffer made{piece_.data(), kPiece, 0};
            const std::size_t before = in_.pos;
            hint_ = ZSTD_decompressStream(context_.get(), &made, &in_);
            if (ZSTD_isError(hint_)) return corrupt("zstd");
            if (hint_ != 0 && made.pos == 0 && in_.pos == before) return corrupt("zstd");
            if (made.pos != 0) return piece_.first(made.pos);
        }
        if (in_.pos != in_.size) return corrupt("zstd");
        return Bytes{};
    }

    struct Free {
        void operator()(ZSTD_DCtx* context) const { ZSTD_freeDCtx(context); }
    };
    using Context = std::unique_ptr<ZSTD_DCtx, Free>;
    Context context_;
    ZSTD_inBuffer in_;
    std::size_t hint_ = 1;
    PieceBuffer piece_;
};

}  // namespace

std::unique_ptr<Decompressor> Decompressor::open(Compression codec, Bytes input,
                                                 std::size_t max_bytes) {
    switch (codec) {
        case Compression::kNone: return std::make_unique<Plain>(input, max_bytes);
        case Compression::kGzip: return std::make_unique<Gunzip>(input, max_bytes);
        case Compression::kSnappy: return std::make_unique<Unsnap>(input, max_bytes);
        case Compression::kLz4: return std::make_unique<Unlz4>(input, max_bytes);
        case Compression::kZstd: return std::make_unique<Unzstd>(input, max_bytes);
    }
    return nullptr;
}

Result<Bytes> Decompressor::next() {
    const Result<Bytes> piece = make_piece();
    if (!piece) return piece;
    if (piece->size() > left_bytes_) return too_large();
    left_bytes_ -= piece->size();
    return piece;
}

Result<std::string> decompress(Compression codec, Bytes input, std::size_t max_bytes) {
    const std::unique_ptr<Decompressor> pieces = Decompressor::open(codec, input, max_bytes);
    if (pieces == nullptr) return Error{Errc::kUnsupported, "decompress: unknown codec"};
    std::string out;
    for (;;) {
        const Result<Bytes> piece = pieces->next();
        if (!piece) return piece.error();
        if (piece->empty()) return out;
        out.append(as_text(*piece));
    }
}

}  // namespace walrus::records
