// Finds the processes that a process has started.
#pragma once

#include <sys/types.h>

#include <vector>

namespace walrus::harness {

// Returns `root` and its descendants, each parent before its children.  Returns only `root` if the
// kernel does not list children (CONFIG_PROC_CHILDREN).
std::vector<pid_t> process_tree(pid_t root);

}  // namespace walrus::harness
