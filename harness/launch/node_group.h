// Starts, watches and stops the nodes of a system under test.
#pragma once

#include <csignal>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "harness/driver/nodes.h"
#include "harness/driver/ports.h"
#include "harness/driver/supervised_process.h"

namespace walrus::harness {

// The descriptors that become the standard input and output of a process.
struct StandardStreams {
    FileDescriptor input{};
    FileDescriptor output{};
};

// The callbacks of a node that serves requests on its standard input and output.
struct NodeStreams {
    // Creates the streams before each start.  `log` is the file that gets the standard error.
    std::function<Result<StandardStreams>(const std::string& log)> connect{};
    // Waits for the node's first response.  Fails with kTimeout, or with kClosed if none can come.
    std::function<Status(std::uint64_t timeout_ms)> await_ready{};
    std::function<void()> close_input{};
};

struct NodeLaunch {
    std::string name;       // "n1".
    std::string directory;  // The node runs in it.  It holds the configuration files and the log.
    std::string data;
    NodePlace place;
    std::string address = {};  // Where clients reach the node.
    std::vector<std::string> arguments = {};
    std::vector<std::string> environment = {};  // Each entry is NAME=value.
    Settings config_files = {};                 // They are written by NodeGroup::start() only.
    std::vector<std::string> crash_patterns = {};
    int stop_signal = SIGTERM;
    // The local files and directories in `arguments` that a node on another host needs there.
    std::vector<std::string> programs = {};

    // The node is ready when all of the following conditions that are set hold.
    std::uint16_t ready_port = 0;
    std::string ready_log = {};
    std::function<bool(const std::string& log)> is_ready = {};
    std::vector<std::string> ready_command = {};
    std::uint64_t ready_poll_ns = 20'000'000;  // The longest pause between two checks.

    // If set, these replace the conditions above, and the stop signal of stop() and stop_all().
    std::optional<NodeStreams> streams = {};
};

// One thread adds the nodes and may clear() them.  In between, all methods are thread-safe.  A node
// is killed when the thread that last started it ends, and by the destructor.
class NodeGroup {
public:
    // The ports stay reserved while the group exists, also those of nodes that are down.
    PortPicker& ports() { return ports_; }

    // Starts a node without waiting for it.  `node` is count() for a new node.  An existing node is
    // killed first, and keeps its data.
    Status start(std::uint32_t node, NodeLaunch launch);
    // Starts a node again with its last command.
    Status restart(std::uint32_t node);
    // Returns when all processes of the node have ended.
    void kill(std::uint32_t node);
    // Kills and forgets all nodes.
    void clear();

    std::uint32_t count() const;
    NodeFacts facts(std::uint32_t node) const;
    // Returns the addresses of all nodes, separated by commas.
    std::string addresses() const;
    // Returns the processes of all nodes on this machine, including those that they have started.
    std::vector<pid_t> processes() const;

    // Fails with kClosed if the node exits, and with kTimeout if it is not ready in time.
    Status wait_ready(std::uint32_t node, std::uint64_t timeout_ms);
    // Fails with kClosed and the node's last output if it has exited.
    Status check_alive(std::uint32_t node);
    Status check_alive();
    // Returns the wait status of a node that has exited or is exiting.
    std::optional<int> wait_status(std::uint32_t node);

    // Sends all nodes their stop signal.  Fails with kTimeout if one does not exit.
    Status stop_all(std::uint64_t timeout_ms);
    // Stops one node.  It also fails, with kIo, unless the exit code is 0, or Java's for SIGTERM.
    Status stop(std::uint32_t node, std::uint64_t timeout_ms);

private:
    struct Node {
        NodeLaunch launch = {};
        // At most one of these two is set, depending on the node's place.
        std::unique_ptr<SupervisedProcess> process = {};
        std::shared_ptr<RemoteProcess> remote = {};
        std::size_t log_start = 0;  // The size of the log when the process was started.
        // Guards the other members.  Replacing `launch` or a process also requires mutex_, so that
        // facts() never waits for a process.
        mutable std::recursive_mutex mutex = {};

        bool was_started() const { return process != nullptr || remote != nullptr; }
        // Returns how the node ended, or nothing if it still runs or was never started.
        std::optional<ProcessExit> wait(std::uint64_t timeout_ms) const;
    };

    // Starts the node's process on its host, with its output going to `log`.
    Status start_remote(Node& state, int log);

    // Returns what the node has logged since its last start.
    std::string recent_log(std::uint32_t node) const;
    // Returns the first readiness condition that does not hold, or "" if the node is ready.
    std::string unmet_condition(std::uint32_t node) const;
    // Waits until the node is ready or has exited.  The error names the unmet condition.
    Status await_conditions(std::uint32_t node, std::uint64_t timeout_ms);
    void send_stop_signal(std::uint32_t node);
    // Fails with kTimeout, and kills the node, if it does not exit.
    Status await_stop(std::uint32_t node, std::uint64_t timeout_ms);

    SystemRandom random_;
    PortPicker ports_{random_};
    mutable std::mutex mutex_;
    std::deque<Node> nodes_;
};

// A client that is built into the harness, and provides the whole System for any nodes that speak
// its protocol.  It is thread-safe.
class ProtocolClient {
public:
    virtual ~ProtocolClient() = default;

    // Checks the client's settings.  `offered` has the durability classes of the nodes.
    virtual Result<Capabilities> capabilities(const Settings& settings,
                                              std::vector<Durability> offered) const = 0;
    // `nodes` are ready, or null if the setting `address` names running ones.  `description` is
    // added to System::effective_config().
    virtual Result<std::unique_ptr<System>> open(const OpenRequest& request,
                                                 std::unique_ptr<NodeGroup> nodes,
                                                 Settings description) const = 0;
};

}  // namespace walrus::harness
