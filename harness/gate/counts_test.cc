#include "harness/gate/counts.h"

#include <gtest/gtest.h>

namespace walrus::harness {
namespace {

// As strace prints one record's way through walrusd.
constexpr std::string_view kTrace =
    "29054 epoll_wait(4, [...], 128, -1)     = 1\n"
    "29054 recvfrom(17, \"\"..., 65536, 0, NULL, NULL) = 915\n"
    "29054 epoll_wait(4,  <unfinished ...>\n"
    "29068 pwritev2(10, [...], 1, 94208, RWF_DSYNC <unfinished ...>\n"
    "29054 <... epoll_wait resumed>[...], 128, -1) = 1\n"
    "29054 futex(0x563872f22238, FUTEX_WAIT_PRIVATE, 2, NULL <unfinished ...>\n"
    "29068 <... pwritev2 resumed>)              = 4096\n"
    "29054 <... futex resumed>)              = 0\n"
    "29054 fdatasync(9)                      = 0\n"
    "29054 write(9, \"\"..., 10)               = -1 ENOSPC (No space left on device)\n"
    "29054 sendmsg(17, {msg_name=NULL}, MSG_NOSIGNAL) = 45\n";

TEST(CountsTest, CallsAreCountedWhereTheyBeginAndBytesWhereTheyEnd) {
    const SystemCalls calls = read_system_calls(kTrace);
    EXPECT_EQ(calls.calls, 7u);  // The futex is the machine's doing.
    EXPECT_EQ(calls.flushes, 2u);
    EXPECT_EQ(calls.written_bytes, 4096u);
}

TEST(CountsTest, FilesThatAreMadeReadyCostNoRecordAnything) {
    const SystemCalls calls = read_system_calls(
        "7 pwritev2(9, [...], 1, 0, 0 <unfinished ...>\n"
        "8 pwritev2(10, [...], 1, 94208, RWF_DSYNC) = 4096\n"
        "7 <... pwritev2 resumed>) = 1048576\n");
    EXPECT_EQ(calls.calls, 1u);
    EXPECT_EQ(calls.written_bytes, 4096u);
}

TEST(CountsTest, HalfALineIsNoCall) {
    EXPECT_EQ(read_system_calls("29054 epoll_wa").calls, 0u);
    EXPECT_EQ(read_system_calls("").calls, 0u);
    EXPECT_EQ(read_system_calls("29054").calls, 0u);
}

TEST(CountsTest, AProfileGivesInstructionsAndCallsOfAllocators) {
    const Work work = read_callgrind(
        "fn=(1) walrus::serve()\n"
        "cfn=(2) malloc\n"
        "calls=3 10\n"
        "+4 300\n"
        "cfn=(3) memcpy\n"
        "calls=50 10\n"
        "fn=(4) other\n"
        "cfn=(2)\n"
        "calls=4 10\n"
        "summary: 0\n"
        "totals: 8875174\n");
    EXPECT_EQ(work.instructions, 8'875'174u);
    EXPECT_EQ(work.allocations, 7u);
}

TEST(CountsTest, EachCostHasItsOwnRise) {
    const Costs base = {17'000, 9, 1, 4'096, 4};
    const Costs head = {17'400, 9, 2, 4'096, 4};
    EXPECT_GT(change_of(Cost::kInstructions, base, head).rise, 0.02);
    EXPECT_DOUBLE_EQ(change_of(Cost::kSystemCalls, base, head).rise, 0);
    EXPECT_DOUBLE_EQ(change_of(Cost::kFlushes, base, head).rise, 1);
}

TEST(CountsTest, WhatWasFreeAndIsNotHasRisen) {
    const Costs base = {17'000, 9, 0, 0, 0};
    EXPECT_DOUBLE_EQ(change_of(Cost::kAllocations, base, {17'000, 9, 0, 0, 1}).rise, 1);
    // One allocation in a thousand records is none of the records'.
    EXPECT_DOUBLE_EQ(change_of(Cost::kAllocations, base, {17'000, 9, 0, 0, 0.001}).rise, 0);
}

TEST(CountsTest, OfTwoCountsTheSmallerHolds) {
    EXPECT_EQ(smaller_of({3, 2, 1, 8, 5}, {4, 1, 1, 9, 4}), (Costs{3, 1, 1, 8, 4}));
}

}  // namespace
}  // namespace walrus::harness
