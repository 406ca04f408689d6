// Observes which files a tree of processes reads and executes, with strace.
//
// strace needs no privileges, and sees static programs and direct system calls.  A seccomp filter
// lets all other system calls run at full speed.
#pragma once

#include <istream>
#include <set>
#include <string>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

// All paths are absolute.
struct FileTrace {
    std::set<std::string> read;      // Without symbolic links.  It includes the executed files.
    std::set<std::string> executed;  // Without symbolic links.
    std::set<std::string> named;     // Files and directories, as the processes spelled them.
    std::string server;              // A local socket that the processes connected to, or "".
    bool listens = false;            // One of the processes is a server itself.
};

// Fails if strace is missing, or if this host does not let it trace a process.
Status check_tracing();

// Returns the words that make a command traced if they precede it.  The command keeps its process
// id and exit status.  Each such command writes one file into `directory`.
std::vector<std::string> tracer_words(const std::string& directory);

// Adds the output of strace to `trace`.  The traced command started in `working_directory`.
// The files that Git reads are left out, because Git compares a checkout without running its code.
void parse_trace(std::istream& lines, const std::string& working_directory, FileTrace& trace);

}  // namespace walrus::harness
