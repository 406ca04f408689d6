#include "harness/runner/child_process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <utility>

#include "harness/metrics/paced_clock.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kPollMs = 50;  // How soon a signal is noticed.
constexpr std::uint64_t kForwardedSignalTimeoutMs = 30'000;

volatile sig_atomic_t g_signal = 0;
// The process groups of the children that run, for the handler of a second signal; 0: a free place.
std::array<std::atomic<pid_t>, kMostChildren> g_groups{};
static_assert(std::atomic<pid_t>::is_always_lock_free);

// One wish to end may arrive as several signals: a shell or `timeout` tells process and group.
constexpr std::uint64_t kSameWishNs = 300'000'000;
std::atomic<std::uint64_t> g_signal_ns{0};

// The first signal asks for an orderly end, a later one does not wait for it.
void note_signal(int number) {
    const std::uint64_t now_ns = machine_clock().monotonic_ns();
    if (g_signal != 0) {
        if (now_ns < g_signal_ns.load() + kSameWishNs) return;
        for (const auto& place : g_groups) {
            if (const pid_t group = place.load(); group > 0) ::kill(-group, SIGKILL);
        }
        ::_exit(128 + number);
    }
    g_signal_ns = now_ns;
    g_signal = number;
}

// Puts `to` into the first place that holds `from`.
void replace_group(pid_t from, pid_t to) {
    for (auto& place : g_groups) {
        pid_t expected = from;
        if (place.compare_exchange_strong(expected, to)) return;
    }
}

std::uint64_t now_ms() {
    return machine_clock().monotonic_ns() / 1'000'000;
}

}  // namespace

void note_signals_instead_of_dying() {
    machine_clock();  // Made here, so that the handler only reads it.
    struct sigaction action {};
    action.sa_handler = note_signal;
    ::sigaction(SIGINT, &action, nullptr);
    ::sigaction(SIGTERM, &action, nullptr);
    ::signal(SIGPIPE, SIG_IGN);
}

int noted_signal() {
    return g_signal;
}

Result<ChildProcess> ChildProcess::start(const std::string& executable,
                                         const std::string& log_path) {
    auto log = open_file(log_path, O_WRONLY | O_CREAT | O_APPEND);
    if (!log) return std::move(log).error();
    auto pipes = PipedProcess::start(
        {.arguments = {executable, "child"}, .output = log->get(), .error = log->get()},
        &ProcessCommand::results);
    if (!pipes) return std::move(pipes).error();
    replace_group(0, pipes->process()->pid());
    return ChildProcess(std::move(*pipes));
}

ChildProcess::~ChildProcess() {
    kill();
}

Status ChildProcess::send_line(const std::string& line) {
    return pipes_.send(line) ? Status() : ended_early();
}

Result<std::string> ChildProcess::read_line(std::uint64_t timeout_ms, OnSignal on_signal) {
    const std::uint64_t deadline = now_ms() + timeout_ms;
    // The first look does not wait, so a line that has arrived comes before a signal or a timeout.
    for (int wait_ms = 0;; wait_ms = kPollMs) {
        auto line = pipes_.read_line(wait_ms);
        if (line) return line;
        if (line.error().code == Errc::kClosed) return ended_early();
        if (noted_signal() != 0 && on_signal == OnSignal::kStopWaiting) {
            return Error{Errc::kFenced, "interrupted"};
        }
        if (noted_signal() != 0 && on_signal == OnSignal::kForward) {
            if (forwarded_ms_ == 0 && !process().wait(0)) {
                forwarded_ms_ = now_ms();
                ::kill(process().pid(), noted_signal());
            }
            if (now_ms() >= forwarded_ms_ + kForwardedSignalTimeoutMs) {
                return Error{Errc::kFenced, "interrupted"};
            }
        }
        if (now_ms() >= deadline) {
            return Error{
                Errc::kTimeout,
                fmt::format("the worker process did not respond within {} s", timeout_ms / 1000)};
        }
    }
}

void ChildProcess::kill() {
    if (pipes_.process() == nullptr) return;
    if (!process().wait(0)) ::kill(-process().pid(), SIGKILL);
    process().kill();
    replace_group(process().pid(), 0);
}

Status ChildProcess::wait(std::uint64_t timeout_ms) {
    for (const std::uint64_t deadline = now_ms() + timeout_ms; !process().wait(kPollMs);) {
        if (noted_signal() != 0) return Error{Errc::kFenced, "interrupted"};
        if (now_ms() < deadline) continue;
        kill();
        return Error{Errc::kTimeout,
                     fmt::format("the worker process did not stop within {} s", timeout_ms / 1000)};
    }
    kill();
    return process().wait(0)->succeeded() ? Status() : Error{Errc::kIo, ended_early().message};
}

Error ChildProcess::ended_early() {
    constexpr std::uint64_t kExitMs = 1'000;
    const auto ended = process().wait(kExitMs);
    if (!ended) return {Errc::kClosed, "the worker process closed its pipe but did not exit"};
    kill();
    const int status = ended->wait_status;
    return {Errc::kClosed,
            WIFSIGNALED(status)
                ? fmt::format("the worker process crashed: signal {} ({})", WTERMSIG(status),
                              ::sigdescr_np(WTERMSIG(status)))
                : fmt::format("the worker process ended with exit code {}", WEXITSTATUS(status))};
}

}  // namespace walrus::harness
