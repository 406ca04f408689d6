// What one record costs, counted instead of timed: pure.  Neighbours on the machine do not change
// these figures, so a rise of two percent is already a change of the program.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace walrus::harness {

enum class Cost { kInstructions, kSystemCalls, kFlushes, kWrittenBytes, kAllocations };
inline constexpr std::size_t kCosts = 5;
// "instructions", "system calls", "device flushes", "bytes written", "allocations".
std::string_view cost_name(Cost cost);

// Of one record, by Cost.
using Costs = std::array<double, kCosts>;

// What a program did between two places of strace's output (-f, one line a call).  Waiting and
// waking (futex, sched_yield, timers) are left out: how often threads meet is the machine's doing.
struct SystemCalls {
    std::uint64_t calls = 0;
    std::uint64_t flushes = 0;        // Synced writes, fsync and their relatives.
    std::uint64_t written_bytes = 0;  // To files.
};
SystemCalls read_system_calls(std::string_view strace);

struct Work {
    std::uint64_t instructions = 0;
    std::uint64_t allocations = 0;
};
// Of a file that callgrind wrote.
Work read_callgrind(std::string_view profile);

// The smaller of each: what was counted twice is at most the lower count, since only chance (a
// timer, a thread that looked once more) adds to it.
Costs smaller_of(const Costs& a, const Costs& b);

struct CostChange {
    Cost cost = Cost::kInstructions;
    double base = 0;
    double head = 0;
    // The rise as a share of base; what was 0 and is not rose by 1.
    double rise = 0;
};
CostChange change_of(Cost cost, const Costs& base, const Costs& head);

}  // namespace walrus::harness
