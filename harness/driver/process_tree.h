// Finds the processes that a process has started, and the states of processes.
#pragma once

#include <sys/types.h>

#include <string_view>
#include <vector>

namespace walrus::harness {

// Returns `root` and its descendants, each parent before its children.  Returns only `root` if the
// kernel does not list children (CONFIG_PROC_CHILDREN).
std::vector<pid_t> process_tree(pid_t root);

// The state in /proc: 'R', 'S', 'T', ...; 'Z' when it ended and was not waited for; 0: no process.
char process_state(pid_t pid);
// Returns true if the process has exited, whether or not its parent has waited for it.
bool has_ended(pid_t pid);
// Returns true if no thread of the process is in a state other than `states`.
bool all_threads_in(pid_t pid, std::string_view states);

}  // namespace walrus::harness
