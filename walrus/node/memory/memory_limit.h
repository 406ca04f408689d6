// Finds out how much memory the process may use, and derives the default memory budget from that.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace walrus::node {

// The limits that apply to a process.  Nothing means that there is no such limit.
struct MemoryLimits {
    std::uint64_t physical_bytes = 0;
    std::optional<std::uint64_t> cgroup_bytes = {};
    std::optional<std::uint64_t> data_bytes = {};           // RLIMIT_DATA
    std::optional<std::uint64_t> address_space_bytes = {};  // RLIMIT_AS
};

struct BudgetSize {
    std::uint64_t bytes = 0;
    std::string origin;  // For operators, such as "half of the cgroup limit".
};

inline constexpr std::uint64_t kMinMemoryBudgetBytes = std::uint64_t{64} << 20;

// Returns the limits of this process.
MemoryLimits read_memory_limits();

// Returns the lowest memory limit of the process's cgroup and its visible ancestors, in cgroup v1
// or v2.  In v2, memory.high counts as a limit.  `root` is prepended to all paths.
std::optional<std::uint64_t> read_cgroup_memory_limit(const std::string& root = "");

// Returns the memory that can still be used without swapping: the least that the host and the
// process's cgroups have left.  The page cache counts as available.
std::optional<std::uint64_t> read_available_memory(const std::string& root = "");

// Returns half of the lowest limit.  The rest is for metadata, socket buffers and the page cache.
// Of RLIMIT_AS it returns a quarter, because stacks and heaps reserve addresses that stay unused.
BudgetSize default_memory_budget(const MemoryLimits& limits);

// Returns five eighths of the memory that the budget leaves.  A broker that installs a snapshot
// holds the metadata twice for a moment, which needs the rest and an idle part of the budget.
std::uint64_t default_metadata_limit_bytes(const MemoryLimits& limits, std::uint64_t budget_bytes);

}  // namespace walrus::node
