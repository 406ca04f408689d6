// Finds out how many cores the process may use, and derives the default number of event loops.
#pragma once

#include <cstdint>
#include <string>

namespace walrus::node {

// Returns the lowest CPU quota of the process's cgroups in cores, rounded up, or UINT32_MAX if
// there is none.  `root` is prepended to all paths.
std::uint32_t cgroup_cores(const std::string& root = "");

// Returns the cores that the affinity mask and the CPU quota allow.
std::uint32_t usable_cores();

// Leaves half of the cores to the WAL's threads, disk reads and the kernel.
std::uint32_t default_loops(std::uint32_t cores);

// Returns the number of shards for a new broker whose operator has set `loops`, or 0 for none.
// Every shard flushes separately, so only half of the loops get one.
// Each directory gets the same number.  Their WALs take at most a quarter of the memory budget.
std::uint32_t default_shards(std::uint32_t loops, std::uint32_t directories,
                             std::uint64_t budget_bytes);

}  // namespace walrus::node
