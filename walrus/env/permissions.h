// Keeps stored data from the other users of a host.
#pragma once

#include <string>

namespace walrus::env {

// The modes of everything that the POSIX Env creates.  The umask can only restrict them further.
inline constexpr unsigned kFileMode = 0640;
inline constexpr unsigned kDirectoryMode = 0750;

// Removes the permissions of other users from a directory of the real file system, which also hides
// its files, whatever their modes are.  Does nothing if the directory does not exist.  Returns
// false and logs a warning if the directory belongs to another user, or is shared by design like
// /tmp.
bool close_to_other_users(const std::string& directory);

}  // namespace walrus::env
