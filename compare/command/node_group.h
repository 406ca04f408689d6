// Starts, watches and stops the nodes of a system that a driver file describes.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "compare/command/launch_plan.h"
#include "harness/driver/supervised_process.h"

namespace walrus::compare {

// Used by one thread.  The nodes are killed when that thread ends, and by the destructor.
class NodeGroup {
public:
    // Writes the configuration files, starts all nodes and returns when they are ready.
    static Result<std::unique_ptr<NodeGroup>> start(const std::vector<NodeLaunch>& launches,
                                                    const CommandOptions& options);

    // Returns 0 if the node has no process.
    pid_t pid(std::uint32_t node) const;
    std::string log_path(std::uint32_t node) const;
    // Returns the processes of all nodes, including those that the nodes have started.
    std::vector<pid_t> processes() const;

    // Kills the node if it still runs, and starts it on its data.  Does not wait for readiness.
    Status restart(std::uint32_t node);
    // Fails with kClosed if the node exits, and with kTimeout if it is not ready in time.
    Status wait_ready(std::uint32_t node, std::uint64_t timeout_ms);
    // Returns the wait status of a node that has exited.
    std::optional<int> wait_status(std::uint32_t node);
    // Fails with kClosed if any node has exited.
    Status check_alive();
    // Sends the signal to all nodes.  Fails with kTimeout if one has to be killed.
    Status stop(int signal, std::uint64_t timeout_ms);

private:
    struct Node {
        NodeLaunch launch;
        std::unique_ptr<harness::SupervisedProcess> process = {};
        std::size_t log_start = 0;  // The size of the log when the process was started.
    };

    explicit NodeGroup(std::string ready_log) : ready_log_(std::move(ready_log)) {}
    // Returns what the node has logged since its last start.
    std::string recent_log(std::uint32_t node) const;
    Status check_alive(std::uint32_t node);
    // Returns the first readiness condition that does not hold, or "" if the node is ready.
    std::string unmet_condition(std::uint32_t node) const;

    const std::string ready_log_;
    std::vector<Node> nodes_;
};

}  // namespace walrus::compare
