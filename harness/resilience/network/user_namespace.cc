#include "harness/resilience/network/user_namespace.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sched.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <utility>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {

Status enter_namespaces(int flags, std::string_view what) {
    const auto refused = [&](const char* step) {
        return Error{Errc::kUnsupported,
                     fmt::format("cannot create {}: {} (run as root, or allow user namespaces)",
                                 what, os_error("do", step, errno).message)};
    };
    if (::unshare(flags) == 0) return {};
    const auto uid = ::geteuid();
    const auto gid = ::getegid();
    if (::unshare(CLONE_NEWUSER | flags) != 0) return refused("unshare");
    for (const auto& [name, text] : {std::pair{"setgroups", std::string("deny")},
                                     std::pair{"uid_map", fmt::format("0 {} 1", uid)},
                                     std::pair{"gid_map", fmt::format("0 {} 1", gid)}}) {
        const auto file = open_file(fmt::format("/proc/self/{}", name), O_WRONLY);
        if (!file) return file.error();
        if (::write(file->get(), text.data(), text.size()) < 0) return refused(name);
    }
    return {};
}

}  // namespace walrus::harness
