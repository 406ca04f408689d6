// Mounts that are seen by this process and its later children only.
#pragma once

#include "walrus/base/result.h"

namespace walrus::harness {

// The calling thread moves into a mount namespace of its own: whatever it or a child of it mounts
// from now on is gone with them.  An unprivileged process enters a user namespace
// first.  kUnsupported: not allowed here.
Status enter_private_mounts();
// Whether it is allowed here, without doing it.
Status check_private_mounts();

}  // namespace walrus::harness
