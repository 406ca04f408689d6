// Keeps a bundle, which can contain logs, records and stored keys, from the host's other users.
#pragma once

#include <string>

#include "walrus/base/result.h"

namespace walrus::harness {

// Creates a directory and its parents if necessary, and removes the permissions of other users from
// it.  If it belongs to another user or is shared by design like /tmp, this restricts the umask of
// the process instead, so that the files written from now on are private.
Status make_private_directory(const std::string& path);

}  // namespace walrus::harness
