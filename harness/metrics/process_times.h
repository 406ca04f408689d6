// Whose work a stretch of time was: ours, the kernel's own, other processes'.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace walrus::harness {

// /proc counts processor time in ticks.
std::uint64_t ticks_to_us(std::uint64_t ticks);

// `end - begin`, or 0 where two looks that were not quite one moment gave the larger one first.
inline std::uint64_t growth(std::uint64_t begin, std::uint64_t end) {
    return end > begin ? end - begin : 0;
}

// Returns the number that follows `key` and any blanks in the text of a file in /proc, or 0.
std::uint64_t number_after(std::string_view text, std::string_view key);

// One process at one moment.
struct ProcessTimes {
    pid_t pid = 0;
    pid_t parent = 0;
    bool kernel_thread = false;
    std::uint64_t started_ticks = 0;  // With the pid it names one process for good.
    std::uint64_t cpu_us = 0;         // User and system time.
    std::uint64_t reaped_us = 0;      // Of children that ended and were waited for, and of theirs.
    // Read and written so far, what it reaped included; 0 where it may not be looked at.
    std::uint64_t io_bytes = 0;
};

// Reads the times from the text of a process's or thread's `stat` file, without `io_bytes`.
// Returns nothing if the process has ended.
std::optional<ProcessTimes> parse_stat(const std::string& text);
// All processes this one can see.
std::vector<ProcessTimes> list_processes();

struct WorkTotals {
    std::uint64_t ours_us = 0;
    std::uint64_t kernel_threads_us = 0;  // They work for everybody, for our writes above all.
    std::uint64_t others_us = 0;
    std::uint64_t others_io_bytes = 0;
};

// What was done between two lists.  Ours are `root`, every process below it, and those that were:
// a server whose starter has ended is somebody else's child.
//
// Totals of two moments say nothing: what a process did before them leaves with it, or comes to
// whoever waited for it.
WorkTotals work_between(const std::vector<ProcessTimes>& begin,
                        const std::vector<ProcessTimes>& end, pid_t root);

}  // namespace walrus::harness
