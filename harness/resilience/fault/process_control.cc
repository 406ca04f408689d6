#include "harness/resilience/fault/process_control.h"

#include <fmt/format.h>
#include <signal.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/process_tree.h"
#include "harness/hosts/remote_host.h"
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

// Sends SIGSTOP or SIGCONT to all processes of a remote node until every thread has followed it.
Result<std::string> set_remote_stopped(RemoteProcess& process, bool is_stopped) {
    const int signal = is_stopped ? SIGSTOP : SIGCONT;
    Result<std::string> states = std::string();
    const bool has_followed = await(kWitnessMs, [&] {
        const Status sent = process.signal_all(signal);
        states = sent ? process.thread_states() : sent.error();
        if (!states || states->empty()) return true;
        return (is_stopped ? states->find_first_not_of("Tt") : states->find('T')) ==
               std::string::npos;
    });
    if (!states) return states;
    if (states->empty()) return Error{Errc::kNotFound, process.name() + " has exited"};
    if (!has_followed) {
        return Error{Errc::kTimeout,
                     fmt::format("the threads of {} are in the states {} after SIG{}",
                                 process.name(), *states, ::sigabbrev_np(signal))};
    }
    return fmt::format("{} thread of {} is in state T", is_stopped ? "every" : "no",
                       process.name());
}

}  // namespace

ProcessSignal::ProcessSignal(pid_t pid, int signal)
    : pid_(pid),
      signal_(signal),
      processes_(is_graceful(signal) ? std::vector{pid} : process_tree(pid)) {
    if (!has_ended(pid)) return;
    sent_.emplace(Error{Errc::kNotFound, "the process had already exited: " + describe_end(pid)});
}

ProcessSignal::ProcessSignal(const NodeFacts& node, int signal) : ProcessSignal(node.pid, signal) {
    remote_ = node.remote;
    if (remote_ && sent_)
        sent_.emplace(Error{Errc::kNotFound, remote_->name() + " had already exited"});
}

void ProcessSignal::send() {
    if (sent_ || delivery_.valid()) return;
    if (remote_) {
        delivery_ = std::async(std::launch::async, &RemoteProcess::signal, remote_, signal_);
        return;
    }
    sent_ = send_signal(pid_, signal_);
    for (const pid_t each : processes_) {
        if (each != pid_) ::kill(each, signal_);
    }
}

void ProcessSignal::await_delivery() {
    send();
    if (delivery_.valid()) sent_ = delivery_.get();
}

Result<std::string> ProcessSignal::await_remote_effect() {
    if (signal_ == SIGSTOP) return set_remote_stopped(*remote_, true);
    const std::uint64_t timeout_ms = is_graceful(signal_) ? kTermMs : kWitnessMs;
    if (const auto ended = remote_->wait(timeout_ms))
        return fmt::format("{} {}", remote_->name(), ended->text());
    return Error{Errc::kTimeout, fmt::format("{} still ran {} ms after SIG{}", remote_->name(),
                                             timeout_ms, ::sigabbrev_np(signal_))};
}

Result<std::string> ProcessSignal::await_effect() {
    await_delivery();
    if (!*sent_) return sent_->error();
    if (remote_) return await_remote_effect();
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

std::string process_name(const NodeFacts& node) {
    return node.remote ? node.remote->name() : fmt::format("pid {}", node.pid);
}

Result<std::string> resume_process(const NodeFacts& node) {
    return node.remote ? set_remote_stopped(*node.remote, false) : resume_process(node.pid);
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
