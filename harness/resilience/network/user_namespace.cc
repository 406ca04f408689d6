#include "harness/resilience/network/user_namespace.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/capability.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <string>
#include <utility>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

// Makes this thread's capabilities ambient, and returns false on failure.  A user other than root
// would otherwise lose them in execve(), but ip, nft, nsenter and walrus-faultfs need them.
bool keep_capabilities_across_exec() {
    __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
    std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> sets{};
    if (::syscall(SYS_capget, &header, sets.data()) != 0) return false;
    for (auto& set : sets) set.inheritable = set.permitted;
    if (::syscall(SYS_capset, &header, sets.data()) != 0) return false;
    for (unsigned long capability = 0; ::prctl(PR_CAPBSET_READ, capability) > 0; ++capability) {
        if (::prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, capability, 0UL, 0UL) != 0) return false;
    }
    return true;
}

}  // namespace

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
                                     std::pair{"uid_map", fmt::format("{0} {0} 1", uid)},
                                     std::pair{"gid_map", fmt::format("{0} {0} 1", gid)}}) {
        const auto file = open_file(fmt::format("/proc/self/{}", name), O_WRONLY);
        if (!file) return file.error();
        if (::write(file->get(), text.data(), text.size()) < 0) return refused(name);
    }
    if (!keep_capabilities_across_exec()) return refused("capset");
    return {};
}

}  // namespace walrus::harness
