#include "harness/resilience/fault/process_control.h"

#include <fmt/format.h>
#include <signal.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/process_tree.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kWitnessMs = 10'000;
constexpr std::uint64_t kTermMs = 30'000;
constexpr std::uint64_t kPollNs = 500'000;

Status send_signal(pid_t pid, int signal) {
    if (pid <= 0) return Error{Errc::kNotFound, "there is no process"};
    if (::kill(pid, signal) == 0) return {};
    return os_error("signal", fmt::format("process {}", pid), errno);
}

// False: not within the time.
template <class Condition>
bool await(std::uint64_t timeout_ms, Condition condition) {
    return machine_clock().poll_until(timeout_ms * 1'000'000, kPollNs, condition);
}

// How a child of ours ended, without waiting for it in its owner's place; "is gone" for others.
std::string describe_end(pid_t pid) {
    siginfo_t info{};
    const int got = ::waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOHANG | WNOWAIT);
    if (got != 0 || info.si_pid != pid) return fmt::format("pid {} is gone", pid);
    if (info.si_code == CLD_EXITED) {
        return fmt::format("pid {} ended with exit code {}", pid, info.si_status);
    }
    return fmt::format("pid {} was ended by signal {}", pid, info.si_status);
}

bool is_graceful(int signal) {
    return signal == SIGTERM || signal == SIGINT;
}

}  // namespace

ProcessSignal::ProcessSignal(pid_t pid, int signal)
    : pid_(pid),
      signal_(signal),
      processes_(is_graceful(signal) ? std::vector{pid} : process_tree(pid)) {
    if (!has_ended(pid)) return;
    sent_.emplace(Error{Errc::kNotFound, "the process had already exited: " + describe_end(pid)});
}

void ProcessSignal::send() {
    if (sent_) return;
    sent_ = send_signal(pid_, signal_);
    for (const pid_t each : processes_) {
        if (each != pid_) ::kill(each, signal_);
    }
}

Result<std::string> ProcessSignal::await_effect() {
    send();
    if (!*sent_) return sent_->error();
    if (signal_ == SIGSTOP) {
        // The node may have started another process since the constructor ran.
        for (const pid_t each : process_tree(pid_)) ::kill(each, SIGSTOP);
        if (await(kWitnessMs, [&] { return all_threads_in(pid_, "Tt") && !has_ended(pid_); })) {
            return fmt::format("every thread of pid {} is in state T", pid_);
        }
        return Error{Errc::kTimeout, fmt::format("pid {} did not stop after SIGSTOP", pid_)};
    }
    const std::uint64_t timeout_ms = is_graceful(signal_) ? kTermMs : kWitnessMs;
    const auto has_exited = [](pid_t each) { return all_threads_in(each, "ZX"); };
    if (await(timeout_ms, [&] { return std::ranges::all_of(processes_, has_exited); })) {
        return describe_end(pid_);
    }
    return Error{Errc::kTimeout, fmt::format("pid {} still ran {} ms after SIG{}", pid_, timeout_ms,
                                             ::sigabbrev_np(signal_))};
}

Result<std::string> kill_process(pid_t pid) {
    return ProcessSignal(pid, SIGKILL).await_effect();
}

Result<std::string> resume_process(pid_t pid) {
    WALRUS_RETURN_IF_ERROR(send_signal(pid, SIGCONT));
    for (const pid_t each : process_tree(pid)) ::kill(each, SIGCONT);
    const auto runs = [&] { return !has_ended(pid) && process_state(pid) != 'T'; };
    if (await(kWitnessMs, runs)) {
        return fmt::format("pid {} is in state {} again", pid, process_state(pid));
    }
    return Error{Errc::kTimeout, fmt::format("pid {} does not run after SIGCONT", pid)};
}

}  // namespace walrus::harness
