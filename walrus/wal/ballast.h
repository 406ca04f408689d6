// The ballast is the end of a WAL file.  While no further file is ready, it is kept for the frames
// that free space.
#pragma once

#include <algorithm>
#include <cstdint>

namespace walrus::wal {

constexpr std::uint64_t ballast_bytes(std::uint64_t file_size_bytes) {
    return std::min<std::uint64_t>(1 << 20, file_size_bytes / 8);
}

}  // namespace walrus::wal
