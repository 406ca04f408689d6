// What compressed the records of a batch, and how to undo it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"

namespace walrus::records {

// As in bits 0 to 2 of a batch's attributes.
enum class Compression : std::uint8_t { kNone = 0, kGzip = 1, kSnappy = 2, kLz4 = 3, kZstd = 4 };

// A codec, with a level as Kafka's compression.*.level configs have it.  Snappy has no levels.
struct CompressionTarget {
    Compression codec = Compression::kNone;
    int level = 0;
};

// Gives back piece by piece what was compressed, so that memory does not grow with it.  Snappy
// comes raw (librdkafka), and then in one piece, or in the frames of snappy-java.
//
// One thread at a time.  The input outlives it.
class Decompressor {
public:
    // Null: there is no such codec, or no memory.  kNone: the input itself is the only piece.
    static std::unique_ptr<Decompressor> open(Compression codec, Bytes input,
                                              std::size_t max_bytes);
    virtual ~Decompressor() = default;

    // The next piece, valid until the next call; an empty one when there is no other.
    // kCorruption: the input is damaged, cut short, or goes on behind its end.
    // kTooLarge: more than `max_bytes` would come out.
    Result<Bytes> next();

protected:
    explicit Decompressor(std::size_t max_bytes) : left_bytes_(max_bytes) {}

    // At most so much may still come out.
    std::size_t left_bytes() const { return left_bytes_; }

private:
    // Empty only at the end.
    virtual Result<Bytes> make_piece() = 0;

    std::size_t left_bytes_;
};

// All of it at once; errors as next() has them.  Memory follows what was really decompressed, never
// what the input claims.
Result<std::string> decompress(Compression codec, Bytes input, std::size_t max_bytes);

// Fast rather than small, in the form that every client reads.
std::string compress(Compression codec, Bytes input);

// Compresses all of `input` and appends the result to `out`.  It holds about 1 MiB of the input at
// a time.  Fails as Decompressor::next() does, or with kTooLarge once `out` exceeds `max_bytes`.
Status compress_into(std::string& out, CompressionTarget target, Decompressor& input,
                     std::size_t max_bytes);

}  // namespace walrus::records
