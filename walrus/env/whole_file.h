// Small files that are read and replaced as a whole.
#pragma once

#include "walrus/env/env.h"

namespace walrus::env {

// kNotFound.  kTooLarge: it has more than `most_bytes`.
Result<std::string> read_whole(Env& env, const std::string& path,
                               std::uint64_t most_bytes = UINT64_MAX);
// A file that is not there is an empty one.
Result<std::string> read_or_empty(Env& env, const std::string& path);

// Durable on return.  A crash leaves the old content or the new, and perhaps NAME + `suffix`.
Status replace_whole(Env& env, const std::string& directory, std::string_view name,
                     std::string_view bytes, const char* suffix = ".new");

}  // namespace walrus::env
