#include "harness/driver/private_directory.h"

#include <sys/stat.h>

#include <cerrno>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {

Status make_private_directory(const std::string& path) {
    WALRUS_RETURN_IF_ERROR(make_directories(path));
    struct stat facts {};
    if (::stat(path.c_str(), &facts) != 0) return os_error("examine", path, errno);
    const bool is_shared = (facts.st_mode & S_ISVTX) != 0;
    if (is_shared || ::chmod(path.c_str(), facts.st_mode & (ALLPERMS ^ S_IRWXO)) != 0)
        ::umask(::umask(S_IRWXO) | S_IRWXO);
    return {};
}

}  // namespace walrus::harness
