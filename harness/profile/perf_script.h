// Folds the output of `perf script` into stacks.  This code is pure.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <istream>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "harness/profile/stacks.h"

namespace walrus::harness {

// A stretch of CLOCK_MONOTONIC whose samples count, and the work that was done in it.
struct SampleWindow {
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
    double work = 0;
    std::vector<pid_t> brokers = {};  // Their stacks start with "NAME (broker)".
    std::size_t profile = 0;          // The index of the profile that gets the samples.
};

struct FoldedRecording {
    std::vector<FoldedStacks> profiles;
    std::set<pid_t> processes;  // All that started a program during the recording.
    std::uint64_t lost_samples = 0;
};

// Reads the output of `perf script --ns --show-task-events --show-lost-events -F
// pid,tid,time,ip,sym,dso`.  `windows` are in order and do not overlap.  Only processes that
// started a program during the recording count, so the recording process does not.
FoldedRecording fold_perf_script(std::istream& output, const std::vector<SampleWindow>& windows,
                                 std::size_t profiles, const std::set<pid_t>& ignored);

// Returns the frame for a symbol of perf, without the parts that differ from build to build.
// `file` is the program or library that has the symbol.
std::string frame_name(std::string_view symbol, std::string_view file, std::string_view process);

// Merges two recordings of the same processes.  Each process gets its stacks from the recording
// in which they are deeper.
FoldedStacks deeper_stacks(const FoldedStacks& by_dwarf, const FoldedStacks& by_frame_pointers);

}  // namespace walrus::harness
