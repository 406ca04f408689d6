// zlib is the reference, because Kafka's Java client and librdkafka decompress with it.
#include "walrus/records/gzip_reader.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "walrus/base/random.h"
#include "walrus/testing/seed.h"

namespace walrus::records {
namespace {

Bytef* octets_of(const std::string& text) {
    return reinterpret_cast<Bytef*>(const_cast<char*>(text.data()));
}

struct Deflation {
    int level = 6;
    int strategy = Z_DEFAULT_STRATEGY;
    int flush = Z_NO_FLUSH;
    std::size_t flush_every_bytes = 1 << 30;
    gz_header* header = nullptr;
};

std::string zlib_compress(const std::string& plain, const Deflation& how = {}) {
    z_stream stream{};
    EXPECT_EQ(deflateInit2(&stream, how.level, Z_DEFLATED, 16 + MAX_WBITS, 8, how.strategy), Z_OK);
    deflateSetHeader(&stream, how.header);
    std::string out(2 * plain.size() + 1000, '\0');
    stream.next_in = octets_of(plain);
    stream.next_out = octets_of(out);
    stream.avail_out = static_cast<uInt>(out.size());
    while (plain.size() - stream.total_in > how.flush_every_bytes) {
        stream.avail_in = static_cast<uInt>(how.flush_every_bytes);
        EXPECT_EQ(deflate(&stream, how.flush), Z_OK);
    }
    stream.avail_in = static_cast<uInt>(plain.size() - stream.total_in);
    EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
    out.resize(stream.total_out);
    deflateEnd(&stream);
    return out;
}

std::optional<std::string> zlib_decompress(const std::string& input) {
    z_stream stream{};
    EXPECT_EQ(inflateInit2(&stream, 16 + MAX_WBITS), Z_OK);
    std::string out(100'000, '\0');
    stream.next_in = octets_of(input);
    stream.avail_in = static_cast<uInt>(input.size());
    stream.next_out = octets_of(out);
    stream.avail_out = static_cast<uInt>(out.size());
    const bool is_valid = inflate(&stream, Z_FINISH) == Z_STREAM_END && stream.avail_in == 0;
    out.resize(stream.total_out);
    inflateEnd(&stream);
    return is_valid ? std::optional(out) : std::nullopt;
}

// Builds a gzip member whose dynamic blocks each hold 10,000 zeros as literals.  The code of the
// literal has one bit.  With two bits for the end of the block, the Huffman code is incomplete.
std::string blocks_of_zeros(std::initializer_list<int> end_code_lengths) {
    constexpr int kZeros = 10'000;
    std::string out = zlib_compress("").substr(0, 10);
    int used_bits = 0;
    const auto put = [&](std::uint64_t value, int bits) {
        for (int bit = 0; bit < bits; ++bit, ++used_bits) {
            if (used_bits % 8 == 0) out += '\0';
            out.back() = static_cast<char>(out.back() | (value >> bit & 1) << used_bits % 8);
        }
    };
    std::size_t left = end_code_lengths.size();
    for (const int end_code_bits : end_code_lengths) {
        put(--left == 0 ? 1 : 0, 1);
        put(2, 2);   // The block has dynamic codes.
        put(0, 10);  // It has 257 literal and length codes, and one distance code.
        put(15, 4);
        for (const int symbol : {16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15})
            put(symbol <= 3 ? 2 : 0, 3);
        const auto put_length = [&](int length) { put(length == 0 ? 0 : 3 - length, 2); };
        put_length(1);
        for (int literal = 1; literal < 256; ++literal) put_length(0);
        put_length(end_code_bits);
        put_length(1);
        for (int i = 0; i < kZeros; ++i) put(0, 1);
        put(1, end_code_bits);
    }
    const std::string valid = zlib_compress(std::string(kZeros * end_code_lengths.size(), '\0'));
    return out + valid.substr(valid.size() - 8);
}

class GzipReaderTest : public ::testing::Test {
protected:
    std::optional<std::string> read(const std::string& input) {
        reader_->start(as_bytes(input));
        std::string out;
        while (const std::optional<Bytes> piece = reader_->next()) {
            if (piece->empty()) return out;
            out += as_text(*piece);
        }
        return std::nullopt;
    }
    // Returns random bytes of an alphabet of this size, mixed with repetitions at all distances.
    std::string text(std::size_t size_bytes, std::uint64_t alphabet = 20) {
        std::string out;
        while (out.size() < size_bytes) {
            if (!out.empty() && random_.chance(1, alphabet * 2))
                out += out.substr(random_.below(out.size()), random_.below(60));
            out += static_cast<char>(random_.below(alphabet));
        }
        return out;
    }

    SeededRandom random_{testing::test_seed()};
    const std::unique_ptr<GzipReader> reader_ = std::make_unique<GzipReader>();
};

TEST_F(GzipReaderTest, EveryKindOfBlockIsDecoded) {
    for (int round = 0; round < 150; ++round) {
        const std::string plain = text(random_.below(300 << random_.below(11)), 2 << round % 8);
        const Deflation how{.level = static_cast<int>(random_.below(7)),
                            .strategy = static_cast<int>(random_.below(Z_FIXED + 1)),
                            .flush = random_.chance(1, 2) ? Z_BLOCK : round % Z_FINISH,
                            .flush_every_bytes = 100 + random_.below(50'000)};
        ASSERT_TRUE(read(zlib_compress(plain, how)) == plain) << round;
    }
}

TEST_F(GzipReaderTest, IsalDecodesLargeBlocksUntilASmallOneComes) {
    const std::string plain = text(195'000);
    EXPECT_TRUE(read(zlib_compress(plain, {.flush = Z_BLOCK, .flush_every_bytes = 10'000})));
    EXPECT_EQ(reader_->isal_blocks(), 20U);
    EXPECT_TRUE(read(zlib_compress(plain, {.flush = Z_BLOCK, .flush_every_bytes = 100})));
    EXPECT_EQ(reader_->isal_blocks(), 1U);
}

TEST_F(GzipReaderTest, AnIncompleteHuffmanCodeIsRejectedInAnyBlock) {
    EXPECT_TRUE(read(blocks_of_zeros({1, 1})) == std::string(20'000, '\0'));
    EXPECT_EQ(reader_->isal_blocks(), 2U);
    for (const std::string& input : {blocks_of_zeros({2, 1}), blocks_of_zeros({1, 2})}) {
        EXPECT_FALSE(zlib_decompress(input));
        EXPECT_FALSE(read(input));
    }
}

TEST_F(GzipReaderTest, TruncationTrailingBytesAndASecondMemberAreRejected) {
    const std::string input = zlib_compress(text(4'000));
    ASSERT_TRUE(read(input));
    ASSERT_EQ(reader_->isal_blocks(), 1U);
    for (std::size_t size = 0; size < input.size(); ++size)
        ASSERT_FALSE(read(input.substr(0, size))) << size;
    EXPECT_FALSE(read(input + '\0'));
    EXPECT_FALSE(read(input + input.substr(input.size() - 8)));
    EXPECT_FALSE(read(input + input));
}

TEST_F(GzipReaderTest, AFlippedBitHasTheSameEffectAsInZlib) {
    const std::string name("batch\0", 6);
    gz_header header{};
    header.name = header.comment = header.extra = octets_of(name);
    header.extra_len = 3;
    for (header.hcrc = 0; header.hcrc < 2; ++header.hcrc) {
        std::string input = zlib_compress(
            text(5'000), {.flush = Z_BLOCK, .flush_every_bytes = 2'500, .header = &header});
        ASSERT_TRUE(read(input));
        for (std::size_t at = 0; at < input.size(); ++at) {
            const auto bit = static_cast<char>(1 << random_.below(8));
            input[at] ^= bit;
            ASSERT_TRUE(read(input) == zlib_decompress(input)) << at;
            input[at] ^= bit;
        }
    }
}

}  // namespace
}  // namespace walrus::records
