// Signals to processes that are not ours to command, and the proof that they had their effect.
//
// Each call returns what was seen, for the history: "pid 17 was ended by signal 9".  An error means
// that the effect was not seen, whatever was sent.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "harness/driver/nodes.h"
#include "harness/driver/process_tree.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// Sends SIGKILL, SIGSTOP, SIGTERM or SIGINT to a node in separate steps, so that several nodes can
// be signalled with no other work in between.  SIGKILL and SIGSTOP also go to all descendants.
class ProcessSignal {
public:
    // Finds the processes, and sends nothing yet.
    ProcessSignal(pid_t pid, int signal);
    // The same for a node, which may run on another host.
    ProcessSignal(const NodeFacts& node, int signal);

    // Sends the signal without waiting.  Further calls do nothing.
    void send();
    // Calls send(), and returns when the node's host has delivered the signal.
    void await_delivery();
    // Calls send(), and waits until every thread has exited or, for SIGSTOP, has stopped.  Fails
    // with kNotFound if the process had already exited, and with kTimeout if it keeps running.
    Result<std::string> await_effect();

private:
    // Implements await_effect() for a node on another host, with evidence from that host.
    Result<std::string> await_remote_effect();

    pid_t pid_;
    int signal_;
    std::vector<pid_t> processes_;
    std::optional<Status> sent_;
    std::shared_ptr<RemoteProcess> remote_;
    std::future<Status> delivery_;  // It is valid while the signal travels to another host.
};

// Returns "pid 17", or "pid 17 on kafka1" for a node on another host.
std::string process_name(const NodeFacts& node);

// SIGKILL.  A child of this process stays to be waited for by whoever started it.
Result<std::string> kill_process(pid_t pid);
// SIGCONT: until it is no longer stopped.
Result<std::string> resume_process(pid_t pid);
// The same for a node, which may run on another host.
Result<std::string> resume_process(const NodeFacts& node);

}  // namespace walrus::harness
