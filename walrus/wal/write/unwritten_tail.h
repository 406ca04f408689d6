// UnwrittenTail: the end of a log while a full disk does not take it into the log files.
#pragma once

#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/strong.h"

namespace walrus::wal {

// Found in a ring that outlived its process, or in a page cache that nobody may rely on.  It is
// staged again by the run that begins, and written when there is room.
struct UnwrittenTail {
    struct Piece {
        Lsn begin;                     // At a block.
        std::vector<std::byte> bytes;  // Whole blocks.

        Lsn end() const { return begin + bytes.size(); }
    };

    std::vector<Piece> pieces;  // By lsn; what lies between two is the rest of a file.

    bool empty() const { return pieces.empty(); }
    std::uint64_t size_bytes() const {
        return empty() ? 0 : pieces.back().end() - pieces.front().begin;
    }
};

}  // namespace walrus::wal
