// ChildProcess: this program again, in a process group of its own, doing one job.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "harness/driver/supervised_process.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// What a wait does when SIGINT or SIGTERM has asked this program to end.
enum class OnSignal {
    kStopWaiting,
    kKeepWaiting,
    kForward,  // Sends the signal to the child, and gives the child a limited time to respond.
};

// Used by one thread.  The destructor kills the whole group and reaps it: no orphan survives, and
// the kernel kills the child when the parent dies first.
class ChildProcess {
public:
    // Runs `executable child`.  Output of the child goes to `log_path`.
    static Result<ChildProcess> start(const std::string& executable, const std::string& log_path);

    ChildProcess(ChildProcess&&) noexcept = default;
    ChildProcess& operator=(ChildProcess&&) = delete;
    ~ChildProcess();

    Status send_line(const std::string& line);
    // The next line of the answer pipe.  kTimeout: none within `timeout_ms`.  kClosed: the child
    // ended without one; the message says how.  kFenced: a signal asked this program to end.
    Result<std::string> read_line(std::uint64_t timeout_ms,
                                  OnSignal on_signal = OnSignal::kStopWaiting);
    // SIGKILL to the group, and waits for its end.
    void kill();
    // Waits for an orderly end; kTimeout (and the child is killed) when it does not come.
    Status wait(std::uint64_t timeout_ms);

private:
    explicit ChildProcess(PipedProcess pipes) : pipes_(std::move(pipes)) {}
    SupervisedProcess& process() const { return *pipes_.process(); }
    // Returns the error for a child that has closed a pipe.
    Error ended_early();

    PipedProcess pipes_;
    std::uint64_t forwarded_ms_ = 0;  // When a signal was forwarded, or 0.
};

// That run at the same time.
inline constexpr std::size_t kMostChildren = 64;

// From now on a first SIGINT or SIGTERM is only noted, and waiting calls above end early; another
// one, later, kills the running children's groups and ends this program at once.
void note_signals_instead_of_dying();
// The signal noted, or 0.
int noted_signal();

}  // namespace walrus::harness
