// A program that runs on another machine.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "harness/hosts/remote_shell.h"

namespace walrus::harness {

class RemoteHost;

// The counterpart of SupervisedProcess: when the program ends, the host kills its other processes.
// It is thread-safe.  RemoteHost::start() creates it, and the destructor kills it.
class RemoteProcess {
public:
    struct Identity {
        std::uint32_t number = 0;  // It names the program in the functions of host_scripts.h.
        std::string pid;           // "pid 17", on the host.
        std::string command;
    };

    RemoteProcess(std::shared_ptr<RemoteHost> host, RemoteShell session, Identity identity);
    ~RemoteProcess();
    RemoteProcess(const RemoteProcess&) = delete;
    RemoteProcess& operator=(const RemoteProcess&) = delete;

    RemoteHost& host() const { return *host_; }
    // Returns "pid 17 on kafka1".
    std::string name() const;
    // Returns the environment settings and the arguments with which the program was started.
    const std::string& command() const { return identity_.command; }
    // Returns the local process of the session, which exits after the program.
    pid_t session_pid() const { return session_.connection().pid(); }

    // Sends a signal to the main process.  All but SIGTERM and SIGINT go to its process group.
    Status signal(int number);
    // Sends a signal to every process of the program, also to those that have left its group.
    Status signal_all(int number);
    // Returns one letter of /proc for each thread of the program's processes, such as "SSR".
    Result<std::string> thread_states();
    // Returns the path of the main process's executable.
    Result<std::string> executable();

    // Returns how the program ended, or nothing if it still runs after `timeout_ms`.  A lost
    // session counts as an exit, and makes RemoteHost::check_intact() fail.
    std::optional<ProcessExit> wait(std::uint64_t timeout_ms);
    // Kills all its processes, and returns when they have ended.
    void kill();

private:
    // Returns the program's exit if its session has ended.
    std::optional<ProcessExit> poll();

    const std::shared_ptr<RemoteHost> host_;
    const Identity identity_;
    std::mutex mutex_;  // It guards session_ and exit_.
    RemoteShell session_;
    std::optional<ProcessExit> exit_;
};

}  // namespace walrus::harness
