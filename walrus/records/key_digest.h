// A digest that stands for a record's key in memory.
#pragma once

#include <cstdint>

#include "walrus/base/bytes.h"

namespace walrus::records {

struct KeyDigest {
    std::uint64_t low = 0;
    std::uint64_t high = 0;
};

// Returns the 128-bit XXH3 hash of `key`.  With a random seed, a producer cannot choose keys that
// collide.
KeyDigest digest_of_key(Bytes key, std::uint64_t seed);

}  // namespace walrus::records
