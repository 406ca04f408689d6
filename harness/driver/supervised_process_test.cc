#include "harness/driver/supervised_process.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

namespace walrus::harness {
namespace {

constexpr std::uint64_t kTimeoutMs = 60'000;

// The script starts a daemon in a session of its own, prints the daemon's pid and exits.
ProcessCommand daemon_starter(bool keep_descendants) {
    return {.arguments = {"sh", "-c", "setsid tail -f /dev/null & echo $!"},
            .keep_descendants = keep_descendants};
}

TEST(SupervisedProcess, ADaemonDoesNotOutliveTheProgram) {
    const auto output = run_to_end(daemon_starter(false), kTimeoutMs);
    ASSERT_TRUE(output) << output.error().message;
    EXPECT_NE(::kill(std::stoi(*output), 0), 0);
}

TEST(SupervisedProcess, ADaemonIsKeptOnRequest) {
    const auto output = run_to_end(daemon_starter(true), kTimeoutMs);
    ASSERT_TRUE(output) << output.error().message;
    EXPECT_EQ(::kill(std::stoi(*output), SIGKILL), 0);
}

TEST(SupervisedProcess, KillEndsTheProgram) {
    const auto process = SupervisedProcess::start({.arguments = {"tail", "-f", "/dev/null"}});
    ASSERT_TRUE(process) << process.error().message;
    EXPECT_FALSE((*process)->wait(0));
    (*process)->kill();
    EXPECT_EQ((*process)->wait(0)->text(), "was killed by signal 9 (Killed)");
    EXPECT_NE(::kill((*process)->pid(), 0), 0);
}

// As in a container, the process group has no parent in its session.
bool a_stopped_neighbour_stays_stopped() {
    ::setsid();
    const pid_t neighbour = ::fork();
    if (neighbour < 0) return false;
    if (neighbour == 0) ::_exit(::raise(SIGSTOP));
    ::waitpid(neighbour, nullptr, WUNTRACED);
    const auto process = SupervisedProcess::start({.arguments = {"tail", "-f", "/dev/null"}});
    const bool is_in_group = process && ::getpgid((*process)->pid()) == ::getpgrp();
    if (process) (*process)->kill();
    ::kill(neighbour, SIGKILL);
    int status = 0;
    ::waitpid(neighbour, &status, 0);
    return is_in_group && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
}

TEST(SupervisedProcess, TheEndOfAProgramSignalsNoOtherProcessOfTheGroup) {
    EXPECT_EXIT(::_exit(a_stopped_neighbour_stays_stopped() ? 0 : 1), ::testing::ExitedWithCode(0),
                "");
}

TEST(SupervisedProcess, AFailureQuotesTheExitCodeAndTheOutput) {
    const auto output =
        run_to_end({.arguments = {"sh", "-c", "echo one; echo two >&2; exit 3"}}, kTimeoutMs);
    ASSERT_FALSE(output);
    EXPECT_EQ(output.error().message, "sh exited with code 3; its last output: one | two");
}

TEST(SupervisedProcess, AMissingProgramIsNotFound) {
    EXPECT_EQ(run_to_end({.arguments = {"no-such-program"}}, kTimeoutMs).error().code,
              Errc::kNotFound);
}

TEST(SupervisedProcess, AnExcerptIsOnePrintableLine) {
    EXPECT_EQ(output_excerpt("a\nb\n\n  c\x1b\xff\nd\r\n\n"), "b | c?? | d");
    EXPECT_EQ(output_excerpt(" \n"), "");
}

}  // namespace
}  // namespace walrus::harness
