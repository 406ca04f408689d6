// The largest batch that a member stores.
#pragma once

#include <cstdint>

namespace walrus::member {

// A batch goes into one frame of the log, with its heads, and a frame takes a quarter of the ring.
constexpr std::uint64_t max_batch_bytes(std::uint64_t ring_size_bytes) {
    constexpr std::uint64_t kHeadBytes = 256;
    return ring_size_bytes / 4 - kHeadBytes;
}

}  // namespace walrus::member
