// Namespaces of the calling thread, with the rights to shape them.
#pragma once

#include <string_view>

#include "walrus/base/result.h"

namespace walrus::harness {

// Calls unshare(flags).  An unprivileged process first enters a user namespace, in which it keeps
// its user and group ids.  The programs that it starts inherit its capabilities in that namespace.
// Fails with kUnsupported if this is not allowed.  `what` names the purpose in the error.
Status enter_namespaces(int flags, std::string_view what);

}  // namespace walrus::harness
