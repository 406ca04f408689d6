// Folded stacks, the format that flame graph tools read, and sums over them.  This code is pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

// The number of samples of each stack.  A stack is "process;outermost function;...;innermost".
using FoldedStacks = std::map<std::string, std::uint64_t>;

// These suffixes mark a frame of the kernel, and one that a JIT compiler has generated.
inline constexpr std::string_view kKernelSuffix = "_[k]";
inline constexpr std::string_view kJitSuffix = "_[j]";

// This suffix marks a process of the system under test, as opposed to a client.
inline constexpr std::string_view kBrokerSuffix = " (broker)";

// Returns one line for each stack, with its number of samples after a space.
std::string folded_text(const FoldedStacks& stacks);
// Reads what folded_text() returns.  Fails with kCorruption, and names the line.
Result<FoldedStacks> parse_folded(std::string_view text);

// Returns the process and the frames of a stack.  The views refer to `stack`.
std::vector<std::string_view> frames_of(std::string_view stack);
// Returns the frame as a report shows it: "vfs_write [kernel]", or a Java method without suffix.
std::string frame_title(std::string_view frame);
std::uint64_t total_samples(const FoldedStacks& stacks);

// The samples in which one function was the innermost frame.
struct SelfSamples {
    std::uint64_t samples = 0;
    // By the nearest other function in user space.  The key is "" if the stack has none.
    std::map<std::string, std::uint64_t> callers = {};
};
using SamplesByFunction = std::map<std::string, SelfSamples>;

SamplesByFunction self_samples(const FoldedStacks& stacks);

}  // namespace walrus::harness
