// The envelope of every structure in the bucket: a format version, the fields, and a CRC-32C.
#pragma once

#include <string>
#include <string_view>

#include "walrus/base/crc32c.h"
#include "walrus/cluster/metadata/metadata_fields.h"

namespace walrus::broker {

inline constexpr std::uint8_t kRemoteFormatVersion = 1;

// Returns the version of the metadata's encoding that a format version embeds.
constexpr std::uint8_t embedded_version(std::uint8_t format) {
    if (format == kRemoteFormatVersion) return 6;
    return format == 2 ? 8 : 9;
}

template <class... T>
void append_fields(std::string& out, const T&... values) {
    wire::Writer writer(out, embedded_version(kRemoteFormatVersion));
    writer(values...);
}

template <class T>
std::string seal_bytes(const T& value, std::uint8_t format = kRemoteFormatVersion) {
    std::string bytes;
    wire::Writer(bytes, embedded_version(format))(format, value);
    append_fields(bytes, crc32c(as_bytes(bytes)));
    return bytes;
}

// kCorruption.  kUnsupported: a later release wrote the bytes.  `what` names them in the error.
template <class T>
Result<T> unseal_bytes(std::string_view bytes, const std::string& what,
                       std::uint8_t max_format = kRemoteFormatVersion) {
    constexpr std::size_t kCrcBytes = sizeof(std::uint32_t);
    if (bytes.size() <= kCrcBytes) return Error{Errc::kCorruption, what + " is too short"};
    const Bytes body = as_bytes(bytes.substr(0, bytes.size() - kCrcBytes));
    if (crc32c(body) != load_le<std::uint32_t>(body.data() + body.size()))
        return Error{Errc::kCorruption, what + " does not match its checksum"};
    const auto format = load_le<std::uint8_t>(body.data());
    if (format == 0 || format > max_format)
        return Error{Errc::kUnsupported, what + " has the format of a later release"};
    wire::Reader reader(body.subspan(1), embedded_version(format));
    T value{};
    reader(value);
    if (!reader.done()) return Error{Errc::kCorruption, what + " is malformed"};
    return value;
}

}  // namespace walrus::broker
