// What processes cost: their processor time and memory.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

struct ProcessCost {
    std::uint64_t cpu_ns = 0;          // On a processor so far, of the threads that live now.
    std::uint64_t resident_bytes = 0;  // Pages of files that are mapped and present count as well.
};

// Of all `pids` together, now.  kNotFound: one of them has ended.
Result<ProcessCost> observe_process_cost(std::span<const pid_t> pids);

// Returns the CPU time of all threads that the process ever had, or 0 if it has ended.
std::uint64_t process_cpu_ns(pid_t pid);

struct ProcessMemory {
    std::uint64_t resident_bytes = 0;
    std::uint64_t peak_bytes = 0;  // Since the process started, or since reset_peak_memory().
};
// Both values are 0 if the process has ended.
ProcessMemory observe_process_memory(pid_t pid);
void reset_peak_memory(pid_t pid);

struct ThreadCpu {
    std::string name;  // Linux keeps its first 15 characters.
    std::uint64_t cpu_ns = 0;
    std::uint64_t wait_ns = 0;  // The time in which it was ready to run, but had no CPU.
    // For a broker thread of librdkafka, the part of `cpu_ns` in which it spun (busy_polling.h).
    std::uint64_t polling_ns = 0;
};

// Returns the thread's times without its polling, and without the matching part of its wait.
ThreadCpu without_polling(ThreadCpu thread);

// Returns true for a thread of HotSpot's JIT compilers.
bool is_compiler_thread(const ThreadCpu& thread);

// Totals since the processes started, including their threads that have ended.
struct ProcessTotals {
    std::uint64_t cpu_ns = 0;         // With a resolution of one clock tick, usually 10 ms.
    std::uint64_t written_bytes = 0;  // Sent to storage, directly or through the page cache.
    std::uint64_t read_bytes = 0;     // Fetched from storage.  Page cache hits do not count.
    // The part of `cpu_ns` that a JVM's JIT compiler threads used.  Only live threads count, so it
    // can shrink unless the JVM runs with -XX:-UseDynamicNumberOfCompilerThreads.
    std::uint64_t compiler_cpu_ns = 0;
    std::map<pid_t, ThreadCpu> threads = {};  // The live threads, by their ids.
    std::uint64_t resident_bytes = 0;         // At this moment.

    void add(ProcessTotals other);
};

// Returns the sum over `pids`.  A process that has ended or is not readable counts as zero.
ProcessTotals observe_process_totals(std::span<const pid_t> pids);

// Returns the totals of the calling thread, as the only element of `threads`.
ProcessTotals observe_own_thread();

// Returns the threads of `end` that used CPU time since `begin`, the busiest first.
std::vector<ThreadCpu> threads_between(const ProcessTotals& begin, const ProcessTotals& end);

}  // namespace walrus::harness
