#include "harness/resilience/faultfs/private_mounts.h"

#include <sched.h>
#include <sys/mount.h>

#include <cerrno>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/program.h"
#include "harness/resilience/network/user_namespace.h"

namespace walrus::harness {

Status enter_private_mounts() {
    WALRUS_RETURN_IF_ERROR(enter_namespaces(CLONE_NEWNS, "a private disk"));
    // Whatever is mounted from here on stays here.
    if (::mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0) return {};
    return Error{Errc::kUnsupported,
                 "a private disk: " + os_error("make private", "/", errno).message};
}

Status check_private_mounts() {
    if (run_program({"unshare", "--mount", "true"})) return {};
    const auto tried = run_program({"unshare", "--user", "--map-root-user", "--mount", "true"});
    if (tried) return {};
    return Error{Errc::kUnsupported,
                 "cannot create a private disk (run as root, or allow user namespaces): " +
                     tried.error().message};
}

}  // namespace walrus::harness
