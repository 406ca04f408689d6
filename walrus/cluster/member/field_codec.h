// How this room's own messages are read.
#pragma once

#include "walrus/base/wire.h"

namespace walrus::member {

// As wire::decode(), but a message of another version is kUnsupported.
template <class T>
Result<T> decode_spoken(std::uint8_t ours, std::string_view bytes, const char* what) {
    const auto version = Fields(bytes).take<std::uint8_t>();
    if (version == ours) return wire::decode<T>(ours, as_bytes(bytes), what);
    return Error{Errc::kUnsupported, std::string(what) + ": version " + std::to_string(version) +
                                         " is spoken there, " + std::to_string(ours) +
                                         " here; run the same program on all nodes"};
}

}  // namespace walrus::member
