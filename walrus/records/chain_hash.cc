#include "walrus/records/chain_hash.h"

#include <xxhash.h>
#if defined(__x86_64__) && __has_include(<xxh_x86dispatch.h>)
#include <xxh_x86dispatch.h>  // Its names below: the same hash, by the best that the processor has.
#endif

namespace walrus::records {

std::uint64_t hash64(Bytes data, std::uint64_t seed) {
    return XXH3_64bits_withSeed(data.data(), data.size(), seed);
}

}  // namespace walrus::records
