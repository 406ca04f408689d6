#include "harness/resilience/faultfs/private_mounts.h"

#include <gtest/gtest.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <string>

#include "harness/driver/program.h"

namespace walrus::harness {
namespace {

constexpr int kNoUserNamespaces = 77;

// Runs in a child process, and returns its exit code.
int run_tool_as_ordinary_user() {
    constexpr uid_t kUser = 4321;
    if (::geteuid() == 0 && ::setuid(kUser) != 0) return kNoUserNamespaces;
    ::prctl(PR_SET_DUMPABLE, 1);  // setuid() made /proc/self inaccessible.
    const std::string user = std::to_string(::geteuid()) + "\n";
    if (!enter_private_mounts()) return kNoUserNamespaces;
    // unshare needs CAP_SYS_ADMIN, as the harness's tools do.
    return run_program({"unshare", "--mount", "id", "-u"}).value_or("") == user ? 0 : 1;
}

TEST(PrivateMounts, ProgramsKeepTheIdOfAnOrdinaryUserAndCanConfigureNamespaces) {
    const pid_t child = ::fork();
    if (child == 0) ::_exit(run_tool_as_ordinary_user());
    int status = 0;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    if (WEXITSTATUS(status) == kNoUserNamespaces) GTEST_SKIP() << "user namespaces are disabled";
    EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace walrus::harness
