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

// Leaves one core to the WAL's threads, disk reads and the kernel.  Two loops would not pay for the
// messages between them, so a broker with fewer than four cores has one.
std::uint32_t default_loops(std::uint32_t cores);

// Returns one shard for each loop other than the main loop, as far as the memory budget allows.
// With 0, the main loop owns the partitions.
std::uint32_t default_shards(std::uint32_t loops, std::uint64_t budget_bytes);

}  // namespace walrus::node
