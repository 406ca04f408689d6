#include "harness/hosts/remote_process.h"

#include <fmt/format.h>

#include <csignal>
#include <cstring>

#include "harness/hosts/remote_host.h"
#include "harness/metrics/paced_clock.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kPollNs = 2'000'000;
constexpr std::uint64_t kKillTimeoutMs = 30'000;

// Turns a shell's $? into a wait status.  A shell reports a signal as 128 plus its number.  Java
// exits with that code after an orderly shutdown, so the two stop signals stay exit codes.
int wait_status_of(int code) {
    const int signal = code - 128;
    const bool is_signal = signal > 0 && signal < 32 && signal != SIGTERM && signal != SIGINT;
    return is_signal ? signal : code << 8;
}

}  // namespace

RemoteProcess::RemoteProcess(std::shared_ptr<RemoteHost> host, RemoteShell session,
                             Identity identity)
    : host_(std::move(host)), identity_(std::move(identity)), session_(std::move(session)) {}

RemoteProcess::~RemoteProcess() {
    kill();
}

std::string RemoteProcess::name() const {
    return fmt::format("{} on {}", identity_.pid, host_->name());
}

Status RemoteProcess::signal(int number) {
    WALRUS_RETURN_IF_ERROR(
        host_->run(fmt::format("signal_program {} {}", identity_.number, ::sigabbrev_np(number))));
    return {};
}

Status RemoteProcess::signal_all(int number) {
    WALRUS_RETURN_IF_ERROR(
        host_->run(fmt::format("signal_members {} {}", identity_.number, ::sigabbrev_np(number))));
    return {};
}

Result<std::string> RemoteProcess::thread_states() {
    return host_->run(fmt::format("thread_states {}", identity_.number));
}

Result<std::string> RemoteProcess::executable() {
    return host_->run(
        fmt::format("readlink -n \"/proc/$(cat \"$dir/{}.pid\")/exe\"", identity_.number));
}

std::optional<ProcessExit> RemoteProcess::poll() {
    constexpr std::string_view kExit = "exit ";
    const std::lock_guard lock(mutex_);
    if (exit_ || !session_.connection().wait(0)) return exit_;
    const auto report = session_.await_report(0);
    if (!report) host_->note_lost(report.error());
    const std::uint64_t code = report ? leading_number(report->substr(kExit.size())) : 255;
    exit_ = ProcessExit{.wait_status = wait_status_of(static_cast<int>(code))};
    return exit_;
}

std::optional<ProcessExit> RemoteProcess::wait(std::uint64_t timeout_ms) {
    machine_clock().poll_until(timeout_ms * 1'000'000, kPollNs, [&] { return poll().has_value(); });
    return poll();
}

void RemoteProcess::kill() {
    if (poll() || (signal_all(SIGKILL) && wait(kKillTimeoutMs))) return;
    // The session then lacks the report of the exit, and so counts as lost.
    const std::lock_guard lock(mutex_);
    session_.connection().kill();
}

}  // namespace walrus::harness
