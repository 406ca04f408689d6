// Checks the encoding of scenario files.
#pragma once

#include <string>
#include <string_view>

#include "walrus/base/result.h"

namespace walrus::harness {

// Returns "UTF-16" or "UTF-32" if `text` is in that encoding, with or without a byte order mark
// (BOM).  Otherwise returns "".
std::string_view wide_encoding(std::string_view text);

// Succeeds if `text` is UTF-8, with or without a BOM.  Otherwise fails with kInvalidArgument and a
// message that names `path`, the line and the encoding.
Status check_utf8(std::string_view text, const std::string& path);

}  // namespace walrus::harness
