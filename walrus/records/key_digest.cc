#include "walrus/records/key_digest.h"

#include <xxhash.h>

namespace walrus::records {

KeyDigest digest_of_key(Bytes key, std::uint64_t seed) {
    const XXH128_hash_t hash = XXH3_128bits_withSeed(key.data(), key.size(), seed);
    return {.low = hash.low64, .high = hash.high64};
}

}  // namespace walrus::records
