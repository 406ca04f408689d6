#include "walrus/env/permissions.h"

#include <sys/stat.h>

#include <cerrno>
#include <system_error>

#include "walrus/base/log.h"

namespace walrus::env {

bool close_to_other_users(const std::string& directory) {
    struct stat facts {};
    if (::stat(directory.c_str(), &facts) != 0 || (facts.st_mode & S_IRWXO) == 0) return true;
    const bool is_shared = (facts.st_mode & S_ISVTX) != 0;
    if (!is_shared && ::chmod(directory.c_str(), facts.st_mode & (ALLPERMS ^ S_IRWXO)) == 0)
        return true;
    const std::string cause =
        is_shared ? "it has the sticky bit" : std::generic_category().message(errno);
    log(LogLevel::kWarn, "cannot remove the permissions of other users from the directory " +
                             directory + ": " + cause + "; run `chmod -R o=` on the data in it");
    return false;
}

}  // namespace walrus::env
