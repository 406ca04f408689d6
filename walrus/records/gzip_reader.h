// GzipReader: decompresses one gzip member with ISA-L, and accepts exactly the input that zlib
// does.
//
// Consumers decompress with zlib, so a stored batch that zlib rejects would stop all of them. ISA-L
// is faster, but it accepts some invalid headers, such as those with incomplete Huffman codes.
// Therefore zlib parses the gzip header and the header of each deflate block, and ISA-L decodes one
// block at a time.
#pragma once

#include <isa-l/igzip_lib.h>
#include <zlib.h>

#include <array>
#include <cstdint>
#include <optional>

#include "walrus/base/bytes.h"

namespace walrus::records {

// Used by one thread at a time.  It takes about 220 KB, and can be reused for any number of inputs.
class GzipReader {
public:
    GzipReader();
    ~GzipReader();
    GzipReader(const GzipReader&) = delete;
    GzipReader& operator=(const GzipReader&) = delete;

    // Starts to read `input`, which must stay valid until the last call of next().
    void start(Bytes input);
    // Returns the next piece, which is valid until the next call, or an empty piece at the end.
    // Returns nothing if the input is corrupt or truncated, or continues after the first member.
    std::optional<Bytes> next();

    // Returns the number of blocks of this input that were given to ISA-L.
    std::size_t isal_blocks() const { return isal_blocks_; }

private:
    static constexpr std::size_t kHistoryBytes = 32 << 10;  // The longest distance of a match.
    static constexpr std::size_t kPieceBytes = 64 << 10;

    enum class Step : std::uint8_t { kBlockHeader, kIsalBlock, kZlibRest, kTrailer, kEnd, kFailed };

    // Each of these performs the step of its name, and returns the next step.
    Step read_block_header();
    Step read_isal_block();
    Step read_zlib_rest();
    Step read_trailer() const;

    // Returns the output that the next block may refer to.
    MutableBytes history();

    z_stream zlib_{};
    inflate_state isal_{};
    std::array<std::byte, kHistoryBytes + kPieceBytes> window_{};
    std::size_t filled_bytes_ = 0;  // The used part of window_.

    Bytes input_;
    Step step_ = Step::kFailed;
    std::uint64_t position_bits_ = 0;  // The start of the current block, or the end of the last.
    bool is_last_block_ = false;
    bool had_small_block_ = false;
    std::size_t isal_blocks_ = 0;
    // The checksum and the size of the output, as the trailer has them.
    std::uint32_t crc_ = 0;
    std::uint32_t size_bytes_ = 0;
};

}  // namespace walrus::records
