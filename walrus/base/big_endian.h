// Big-endian loads and stores: the order of Kafka's integers.
#pragma once

#include <bit>

#include "walrus/base/bytes.h"

namespace walrus {

// Unaligned; signed and unsigned.  The caller guarantees sizeof(T) bytes.
template <class T>
T load_be(const std::byte* from) {
    return static_cast<T>(std::byteswap(load_le<std::make_unsigned_t<T>>(from)));
}

template <class T>
void store_be(std::byte* to, T value) {
    store_le(to, std::byteswap(static_cast<std::make_unsigned_t<T>>(value)));
}

}  // namespace walrus
