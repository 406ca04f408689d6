#include "harness/launch/node_group.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <future>
#include <string>

#include "harness/driver/scratch_directory.h"

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;

constexpr std::uint64_t kNodeTimeoutMs = 20'000;

class NodeGroupTest : public ::testing::Test {
protected:
    // Starts the script as the first node, and waits until it has printed "up".
    Status start(const std::string& script) {
        WALRUS_RETURN_IF_ERROR(nodes_.start(0, {.name = "n1",
                                                .directory = directory_.path(),
                                                .data = directory_.path() + "/data",
                                                .place = {},
                                                .arguments = {"/bin/sh", "-c", script},
                                                .ready_log = "up\n"}));
        return nodes_.wait_ready(0, kNodeTimeoutMs);
    }
    std::string log() { return read_whole_file(nodes_.facts(0).log).value_or(""); }

    ScratchDirectory directory_;
    NodeGroup nodes_;
};

TEST_F(NodeGroupTest, ANodeRunsInItsDirectoryAndLogsBothOutputs) {
    ASSERT_TRUE(start("pwd; echo up >&2; exec sleep 1000"));
    EXPECT_EQ(log(), directory_.path() + "\nup\n");
}

TEST_F(NodeGroupTest, TheOutputOfAnEarlierProcessDoesNotMakeANodeReady) {
    ASSERT_TRUE(start("echo up; exec sleep 1000"));
    const pid_t first = nodes_.facts(0).pid;
    EXPECT_EQ(start("exit 3").error().message, "node n1 exited with code 3; it printed nothing");
    EXPECT_NE(::kill(first, 0), 0);
}

TEST_F(NodeGroupTest, OneThreadCanKillANodeForWhichAnotherWaits) {
    ASSERT_TRUE(start("test -e once || echo up; exec sleep 1000"));
    ASSERT_TRUE(write_whole_file(directory_.path() + "/once", ""));
    ASSERT_TRUE(nodes_.restart(0));
    auto ready =
        std::async(std::launch::async, [&] { return nodes_.wait_ready(0, kNodeTimeoutMs); });
    nodes_.kill(0);
    EXPECT_EQ(ready.get().error().code, Errc::kClosed);
}

TEST_F(NodeGroupTest, AStopLetsTheNodeShutDown) {
    ASSERT_TRUE(start("trap 'echo bye; exit 143' TERM; echo up; sleep 1000 & wait"));
    EXPECT_TRUE(nodes_.stop(0, kNodeTimeoutMs));
    EXPECT_EQ(log(), "up\nbye\n");
}

TEST_F(NodeGroupTest, AFailedShutdownIsReported) {
    ASSERT_TRUE(start("trap 'exit 5' TERM; echo up; sleep 1000 & wait"));
    EXPECT_THAT(nodes_.stop(0, kNodeTimeoutMs).error().message, HasSubstr("exited with code 5"));
}

TEST_F(NodeGroupTest, ANodeThatDoesNotStopInTimeIsKilled) {
    ASSERT_TRUE(start("trap '' TERM; echo up; exec sleep 1000"));
    EXPECT_EQ(nodes_.stop(0, 20).error().code, Errc::kTimeout);
    EXPECT_FALSE(nodes_.check_alive());
}

TEST_F(NodeGroupTest, ANodeDiesWithTheProcessThatStartedIt) {
    std::array<int, 2> ends{};
    ASSERT_EQ(::pipe(ends.data()), 0);
    const FileDescriptor from_owner(ends[0]);
    FileDescriptor to_test(ends[1]);
    const pid_t owner = ::fork();
    pid_t node = 0;
    if (owner == 0) {
        if (start("echo up; exec sleep 1000")) node = nodes_.facts(0).pid;
        if (::write(to_test.get(), &node, sizeof node) > 0) ::pause();
        ::_exit(1);
    }
    to_test.reset();
    ASSERT_GT(::read(from_owner.get(), &node, sizeof node), 0);
    const FileDescriptor process(static_cast<int>(::syscall(SYS_pidfd_open, node, 0)));
    ::kill(owner, SIGKILL);
    ::waitpid(owner, nullptr, 0);
    pollfd exited{.fd = process.get(), .events = POLLIN, .revents = 0};
    EXPECT_EQ(::poll(&exited, 1, kNodeTimeoutMs), 1);
}

TEST_F(NodeGroupTest, AnExitQuotesTheFirstErrorAndTheLastLinesWithoutAStackTrace) {
    EXPECT_EQ(
        start("echo starting; echo 'ERROR: not a member'; echo 'ERROR: closing'; echo bye; "
              "echo 'change the id'; printf '\\tat a.b.C\\n'; exit 78")
            .error()
            .message,
        "node n1 exited with code 78; its last output: ERROR: not a member | bye | change the "
        "id");
}

}  // namespace
}  // namespace walrus::harness
