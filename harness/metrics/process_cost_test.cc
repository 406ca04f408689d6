#include "harness/metrics/process_cost.h"

#include <gtest/gtest.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <thread>
#include <vector>

namespace walrus::harness {
namespace {

TEST(ProcessCost, CountsTheWorkAndTheMemoryOfAProcess) {
    const std::array pids = {::getpid()};
    const auto before = observe_process_cost(pids);
    ASSERT_TRUE(before) << before.error().message;
    constexpr std::size_t kBytes = 32 << 20;
    std::vector<std::byte> touched(kBytes, std::byte{1});
    auto after = observe_process_cost(pids);
    ASSERT_TRUE(after);
    EXPECT_GE(after->resident_bytes, before->resident_bytes + kBytes * 9 / 10);
    // The kernel counts a running thread's time when it looks; so does this.
    while (after->cpu_ns < before->cpu_ns + 10'000'000) after = observe_process_cost(pids);
    EXPECT_EQ(touched.back(), std::byte{1});
}

TEST(ProcessTotals, OnlyThreadsWithTheNameOfAJitCompilerCountAsCompilerTime) {
    const std::array pids = {::getpid()};
    const auto compiler_ns_of_busy_thread = [&](const char* name) {
        ProcessTotals totals = observe_process_totals(pids);
        std::thread([&] {
            ::prctl(PR_SET_NAME, name);
            const std::uint64_t enough_ns = totals.cpu_ns + 60'000'000;
            while (totals.cpu_ns < enough_ns) totals = observe_process_totals(pids);
        }).join();
        return totals.compiler_cpu_ns;
    };
    EXPECT_EQ(compiler_ns_of_busy_thread("GC Thread#0"), 0U);
    EXPECT_GT(compiler_ns_of_busy_thread("C2 CompilerThread0"), 0U);
}

TEST(ProcessCost, AddsUpSeveralProcesses) {
    const std::array one = {::getpid()};
    const std::array twice = {::getpid(), ::getpid()};
    const auto single = observe_process_cost(one);
    const auto both = observe_process_cost(twice);
    ASSERT_TRUE(single && both);
    EXPECT_GE(both->resident_bytes, 2 * single->resident_bytes * 9 / 10);
}

TEST(ProcessCost, AProcessThatHasEndedIsNotFound) {
    const pid_t child = ::fork();
    if (child == 0) ::_exit(0);
    ASSERT_GT(child, 0);
    ASSERT_EQ(::waitpid(child, nullptr, 0), child);
    const std::array pids = {child};
    EXPECT_EQ(observe_process_cost(pids).error().code, Errc::kNotFound);
}

}  // namespace
}  // namespace walrus::harness
