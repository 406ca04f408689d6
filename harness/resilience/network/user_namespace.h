// Namespaces of the calling thread, with the rights to shape them.
#pragma once

#include <string_view>

#include "walrus/base/result.h"

namespace walrus::harness {

// unshare(flags); who is not root becomes root of a user namespace first, with this user's files as
// they are.  kUnsupported: not allowed here; `what` is what could not be made.
Status enter_namespaces(int flags, std::string_view what);

}  // namespace walrus::harness
