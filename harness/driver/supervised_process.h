// Runs a user's program so that none of its processes outlives it.
//
// A small supervisor process sits between the harness and the program, and adopts every process
// that the program orphans.  When the program ends, the supervisor kills all the rest, including
// daemons in sessions of their own.  It does the same when the harness is killed.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// The kernel chooses a new random id at each boot, and shows it in this file.
inline constexpr const char* kBootIdPath = "/proc/sys/kernel/random/boot_id";

struct ProcessCommand {
    std::vector<std::string> arguments;  // A program name without a slash is looked up on PATH.
    std::string directory = {};          // The working directory.  Empty means that of the harness.
    // The descriptors of standard input, output and error.  -1 means /dev/null.
    int input = -1;
    int output = -1;
    int error = -1;
    // Lets the processes that the program starts keep running, for example a user's own broker.
    bool keep_descendants = false;
    // For the harness's own child processes: the program gets this descriptor as number 3, and
    // leads a process group.  That group ends with it, and processes that have left the group keep
    // running.
    int results = -1;
    // A file that the program reads in place of kBootIdPath.  This needs the right to mount.
    std::string boot_id_file = {};
};

struct ProcessExit {
    int wait_status = 0;
    // These two include the children that the program waited for.
    std::uint64_t cpu_ns = 0;
    std::uint64_t peak_memory_bytes = 0;

    bool succeeded() const { return wait_status == 0; }
    // Returns "exited with code 1" or "was killed by signal 9 (Killed)".
    std::string text() const;
};

// Used by one thread at a time.  The program is killed when the thread that started it ends, and
// by the destructor.
class SupervisedProcess {
public:
    // Returns once the program runs.  Fails with kNotFound if there is no such program.
    static Result<std::unique_ptr<SupervisedProcess>> start(const ProcessCommand& command);
    ~SupervisedProcess();
    SupervisedProcess(const SupervisedProcess&) = delete;
    SupervisedProcess& operator=(const SupervisedProcess&) = delete;

    // Returns the id of the program's process, not that of the supervisor.
    pid_t pid() const { return pid_; }
    // Returns how the program ended, or nothing if it still runs after `timeout_ms`.  It may return
    // early if a signal arrives.
    std::optional<ProcessExit> wait(std::uint64_t timeout_ms);
    // Kills all its processes, and returns when they have ended.
    void kill();

private:
    SupervisedProcess(pid_t supervisor, FileDescriptor reports)
        : supervisor_(supervisor), reports_(std::move(reports)) {}
    // Reads the supervisor's last report, and waits for the supervisor to end.
    void collect();

    const pid_t supervisor_;
    FileDescriptor reports_;
    pid_t pid_ = 0;
    std::optional<ProcessExit> exit_;
};

// A supervised program that reads requests from its standard input and responds with lines.
class PipedProcess {
public:
    // Connects pipes to `input` and to the descriptor of `command` that `responses` names.
    static Result<PipedProcess> start(ProcessCommand command,
                                      int ProcessCommand::*responses = &ProcessCommand::output);

    // Returns null after a move.
    SupervisedProcess* process() const { return process_.get(); }
    // Writes all of `text`.  Fails if the program has closed its input.
    Status send(std::string_view text) { return write_all(input_.get(), text); }
    void close_input() { input_.reset(); }
    // Returns the next line without its line break.  Fails with kClosed at the end of the output,
    // and with kTimeout if nothing arrives for `timeout_ms` or a signal interrupts the wait.
    Result<std::string> read_line(int timeout_ms);

private:
    std::unique_ptr<SupervisedProcess> process_;
    FileDescriptor input_;
    FileDescriptor output_;
    std::string received_;  // The bytes after the last whole line.
};

// Runs a program to its end, and returns its standard output and error together.  Fails with kIo
// if its exit code is not 0, and with kTimeout if it runs too long.  Both errors quote its output.
// `whole_output`, if given, receives the output after a failure too.
Result<std::string> run_to_end(ProcessCommand command, std::uint64_t timeout_ms,
                               std::string* whole_output = nullptr);

// Returns the last lines of a program's output as one line of printable ASCII, for an error
// message.
std::string output_excerpt(std::string_view output);

}  // namespace walrus::harness
