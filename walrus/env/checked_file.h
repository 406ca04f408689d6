// Files that are read and replaced as a whole, and that end with the CRC-32C of their content.
#pragma once

#include <string>

#include "walrus/base/crc32c.h"
#include "walrus/base/fields.h"
#include "walrus/env/whole_file.h"

namespace walrus::env {

// As replace_whole().
inline Status replace_checked(Env& env, const std::string& directory, std::string_view name,
                              std::string content) {
    put(content, crc32c(as_bytes(content)));
    return replace_whole(env, directory, name, content);
}

// Returns the content without its checksum.  kCorruption: the checksum does not match.
inline Result<std::string> read_checked(Env& env, const std::string& path) {
    Result<std::string> content = read_whole(env, path);
    if (!content) return content;
    if (content->size() >= sizeof(std::uint32_t)) {
        const std::size_t size = content->size() - sizeof(std::uint32_t);
        const auto checksum = load_le<std::uint32_t>(as_bytes(*content).data() + size);
        content->resize(size);
        if (checksum == crc32c(as_bytes(*content))) return content;
    }
    return Error{Errc::kCorruption, path + ": the checksum does not match"};
}

}  // namespace walrus::env
