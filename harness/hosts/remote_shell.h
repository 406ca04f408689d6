// One session of `sh` on a host, reached through the user's connect command.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/supervised_process.h"
#include "harness/scenario/hosts_file.h"

namespace walrus::harness {

// Returns `word` as one word of a shell script.  The word may be empty.
std::string shell_literal(const std::string& word);

// Commands travel on the shell's standard input.  They therefore appear on no local command line,
// and it makes no difference whether the connect command joins its arguments, as ssh does.
//
// Used by one thread at a time.  The session ends with the thread that opened it.
class RemoteShell {
public:
    // Starts the connect command without waiting for the host.  The session's standard error goes
    // to the descriptor `log`, or into this object's errors if that is -1.
    static Result<RemoteShell> open(const HostSpec& host, int log = -1);

    // Writes to the shell's standard input.  Fails with kClosed if the session has ended.
    Status send(std::string_view text);
    void close_input() { process_.close_input(); }
    // Returns the text of the next `report` (host_scripts.h), and appends the lines before it to
    // `output`.  Fails with kClosed if the session ends, and with kTimeout.
    Result<std::string> await_report(std::uint64_t timeout_ms, std::string* output = nullptr);
    // Returns the local process of the connect command.
    SupervisedProcess& connection() const { return *process_.process(); }

private:
    Error closed_error() const;

    std::string program_;
    PipedProcess process_;
    FileDescriptor errors_;
};

}  // namespace walrus::harness
