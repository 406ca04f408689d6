// A machine of the hosts file, for the duration of one job.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "harness/hosts/remote_process.h"
#include "harness/hosts/remote_shell.h"

namespace walrus::harness {

// A host removes everything of a job once it has heard no heartbeat for this long.
inline constexpr std::uint64_t kHostLeaseS = 10;

// A command with local paths, which RemoteHost::start() translates.
struct RemoteCommand {
    std::vector<std::string> arguments;
    std::vector<std::string> environment = {};  // Each entry is NAME=value.
    std::string directory = {};  // The program runs in it.  Its small files are copied to the host.
    std::string data = {};       // This directory is created if it is set.
    // Local files and directories that the arguments name.  They are copied to the host, unless it
    // has the same content at the same path.
    std::vector<std::string> programs = {};
};

// The job has a directory on the host that mirrors its local directory, so drivers need only local
// paths.  One session holds a lease.  When that session closes or goes silent, the host kills the
// job's processes, and deletes its firewall table and its directory.
//
// It is thread-safe.  The lease ends with the thread that connected, and with the destructor.
class RemoteHost : public std::enable_shared_from_this<RemoteHost> {
public:
    // Takes the lease.  Fails if the host is unreachable, lacks a tool, or has another address.
    static Result<std::shared_ptr<RemoteHost>> connect(const HostSpec& spec,
                                                       const std::string& local_directory);

    const std::string& name() const { return spec_.name; }
    // Returns the host's IPv4 address.
    const std::string& address() const { return spec_.address; }
    const std::string& local_directory() const { return local_directory_; }

    // Runs a short script that may use host_scripts.h, and returns its output.  Fails with kIo if
    // the script fails, and with kClosed if the connection is lost.
    Result<std::string> run(const std::string& script);
    // Starts a program whose output goes to the descriptor `log`.
    Result<std::shared_ptr<RemoteProcess>> start(const RemoteCommand& command, int log);
    // Runs a program to its end.  Fails like the run_to_end() for local programs.
    Result<std::string> run_to_end(const RemoteCommand& command, std::uint64_t timeout_ms);

    // Returns true if the mirror of `path` is a file, or a directory that is not empty.
    bool has_files(const std::string& path);
    // Empties the mirror of a directory, and returns the number of files that were in it.
    Result<std::uint64_t> empty_directory(const std::string& path);

    // Records that a session was lost, and returns the error that all later calls fail with.
    Error note_lost(const Error& cause);
    // Fails if a session or the lease was lost, so that the nodes' behaviour proves nothing.
    Status check_intact();
    // Ends the lease, and waits for the cleanup.  The error names what may be left on the host.
    Status release();

    // Use connect().
    RemoteHost(HostSpec spec, std::string local_directory, RemoteShell lease, RemoteShell control);

private:
    // Creates the job's directory on the host, and starts the heartbeats and the control shell.
    Status take_lease();
    // Returns a script that replaces a new shell with one of the job's, which runs `script`.
    std::string enter_job(const std::string& script) const;
    // Returns `text` with the job's local directory replaced by the one on the host.
    std::string mirrored(std::string text) const;
    // Writes the small files of a local directory to its mirror, unless they are unchanged.
    Status copy_files(const std::string& directory);
    // Returns the path at which the host has a local file or directory, and copies it if needed.
    Result<std::string> provide_program(const std::string& path);
    // Unpacks the entry `entry` of the local directory `from` into `to` on the host.
    Status upload(const std::string& from, const std::string& entry, const std::string& to);
    // Copies what the command needs, and returns its words for the host.
    Result<std::vector<std::string>> prepare(const RemoteCommand& command);

    const HostSpec spec_;
    const std::string local_directory_;
    const std::string id_;
    const std::string directory_;

    std::mutex control_mutex_;
    RemoteShell control_;

    std::mutex start_mutex_;                       // It guards the next four members.
    std::map<std::string, std::string> written_;   // The content of each copied file.
    std::map<std::string, std::string> programs_;  // The host's path for each local path.
    std::vector<std::weak_ptr<RemoteProcess>> processes_;
    std::uint32_t started_ = 0;

    std::mutex lost_mutex_;
    std::optional<Error> lost_;

    RemoteShell lease_;
    std::jthread heartbeat_;
};

}  // namespace walrus::harness
