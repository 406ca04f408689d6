#include "harness/launch/node_group.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstring>
#include <filesystem>
#include <sstream>

#include "harness/driver/process_tree.h"
#include "harness/driver/settings.h"
#include "harness/hosts/remote_host.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kReadyCommandTimeoutMs = 30'000;

std::string log_path_of(const NodeLaunch& launch) {
    return launch.directory + "/server.log";
}

std::string boot_id_path_of(const NodeLaunch& launch) {
    return launch.directory + "/simulated-boot-id";
}

Status prepare_directories(const NodeLaunch& launch) {
    WALRUS_RETURN_IF_ERROR(make_directories(launch.directory));
    WALRUS_RETURN_IF_ERROR(make_directories(launch.data));
    for (const auto& [name, content] : launch.config_files) {
        WALRUS_RETURN_IF_ERROR(write_whole_file(launch.directory + "/" + name, content));
    }
    return {};
}

bool reports_problem(const std::string& line) {
    constexpr std::array<std::string_view, 7> kWords = {"panic", "error",  "exception", "fatal",
                                                        "fail",  "cannot", "invalid"};
    const auto same = [](unsigned char a, char b) { return std::tolower(a) == b; };
    return std::ranges::any_of(kWords, [&](std::string_view word) {
        return !std::ranges::search(line, word, same).empty();
    });
}

// Quotes the first line that reports a problem, and the last two lines.  Later errors are often
// consequences, and the last line is often advice.  Java's stack traces are left out.
std::string quoted_log(const std::string& log) {
    std::vector<std::string> lines;
    std::istringstream stream(log);
    for (std::string line; std::getline(stream, line);) {
        if (!line.empty() && !line.starts_with("\tat ") && !line.starts_with("\t... "))
            lines.push_back(std::move(line));
    }
    if (lines.empty()) return "it printed nothing";
    if (lines.size() > 3) {
        const auto problem = std::find_if(lines.begin(), lines.end() - 2, reports_problem);
        if (problem < lines.end() - 3) *(lines.end() - 3) = *problem;
        lines.erase(lines.begin(), lines.end() - 3);
    }
    return "its last output: " + output_excerpt(fmt::format("{}", fmt::join(lines, "\n")));
}

}  // namespace

std::optional<ProcessExit> NodeGroup::Node::wait(std::uint64_t timeout_ms) const {
    if (remote != nullptr) return remote->wait(timeout_ms);
    return process == nullptr ? std::nullopt : process->wait(timeout_ms);
}

Status NodeGroup::start(std::uint32_t node, NodeLaunch launch) {
    if (node == count()) {
        const std::lock_guard lock(mutex_);
        nodes_.emplace_back();
    }
    const std::lock_guard node_lock(nodes_[node].mutex);
    kill(node);
    {
        const std::lock_guard lock(mutex_);
        nodes_[node].launch = std::move(launch);
    }
    WALRUS_RETURN_IF_ERROR(prepare_directories(nodes_[node].launch));
    return restart(node);
}

Status NodeGroup::restart(std::uint32_t node) {
    const std::lock_guard node_lock(nodes_[node].mutex);
    kill(node);  // The old process may still have the ports.
    Node& state = nodes_[node];
    const NodeLaunch& launch = state.launch;
    const auto log = open_file(log_path_of(launch), O_WRONLY | O_CREAT | O_APPEND);
    if (!log) return log.error();
    std::error_code error;
    state.log_start = std::filesystem::file_size(log_path_of(launch), error);
    if (launch.place.remote) return start_remote(state, log->get());
    std::vector<std::string> arguments = launch.place.command_prefix;
    if (!launch.environment.empty()) arguments.emplace_back("/usr/bin/env");
    arguments.insert(arguments.end(), launch.environment.begin(), launch.environment.end());
    arguments.insert(arguments.end(), launch.arguments.begin(), launch.arguments.end());
    const auto streams = launch.streams ? launch.streams->connect(log_path_of(launch))
                                        : Result<StandardStreams>(StandardStreams{});
    if (!streams) return streams.error();
    const int output = launch.streams ? streams->output.get() : log->get();
    std::string boot_id_file = boot_id_path_of(launch);
    if (!std::filesystem::exists(boot_id_file, error)) boot_id_file.clear();
    auto process = SupervisedProcess::start({.arguments = std::move(arguments),
                                             .directory = launch.directory,
                                             .input = streams->input.get(),
                                             .output = output,
                                             .error = log->get(),
                                             .boot_id_file = std::move(boot_id_file)});
    if (!process) return std::move(process).error();
    if (launch.place.started) launch.place.started((*process)->pid());
    const std::lock_guard lock(mutex_);
    state.process = std::move(*process);
    return {};
}

Status NodeGroup::start_remote(Node& state, int log) {
    const NodeLaunch& launch = state.launch;
    auto process = launch.place.remote->start({.arguments = launch.arguments,
                                               .environment = launch.environment,
                                               .directory = launch.directory,
                                               .data = launch.data,
                                               .programs = launch.programs},
                                              log);
    if (!process) return std::move(process).error();
    const std::lock_guard lock(mutex_);
    state.remote = std::move(*process);
    return {};
}

void NodeGroup::kill(std::uint32_t node) {
    const std::lock_guard node_lock(nodes_[node].mutex);
    if (nodes_[node].process != nullptr) nodes_[node].process->kill();
    if (nodes_[node].remote != nullptr) nodes_[node].remote->kill();
}

void NodeGroup::clear() {
    const std::lock_guard lock(mutex_);
    nodes_.clear();
}

std::uint32_t NodeGroup::count() const {
    const std::lock_guard lock(mutex_);
    return static_cast<std::uint32_t>(nodes_.size());
}

NodeFacts NodeGroup::facts(std::uint32_t node) const {
    const std::lock_guard lock(mutex_);
    const auto& [launch, process, remote, log_start, mutex] = nodes_[node];
    const pid_t local_pid = process == nullptr ? 0 : process->pid();
    return {.name = launch.name,
            .pid = remote == nullptr ? local_pid : remote->session_pid(),
            .data = launch.data,
            .log = log_path_of(launch),
            .address = launch.address,
            .crash_patterns = launch.crash_patterns,
            .stop_signal = launch.stop_signal,
            .boot_id_file = boot_id_path_of(launch),
            .remote = remote};
}

std::string NodeGroup::addresses() const {
    const std::lock_guard lock(mutex_);
    std::vector<std::string> all;
    all.reserve(nodes_.size());
    for (const Node& node : nodes_) all.push_back(node.launch.address);
    return fmt::format("{}", fmt::join(all, ","));
}

std::vector<pid_t> NodeGroup::processes() const {
    const std::lock_guard lock(mutex_);
    std::vector<pid_t> all;
    for (const Node& node : nodes_) {
        if (node.process == nullptr) continue;
        std::ranges::copy(process_tree(node.process->pid()), std::back_inserter(all));
    }
    return all;
}

Status NodeGroup::wait_ready(std::uint32_t node, std::uint64_t timeout_ms) {
    WALRUS_RETURN_IF_ERROR(check_alive(node));
    const Status ready = await_conditions(node, timeout_ms);
    const std::lock_guard node_lock(nodes_[node].mutex);
    const NodeLaunch& launch = nodes_[node].launch;
    WALRUS_RETURN_IF_ERROR(check_alive(node));
    if (ready) return {};
    const std::string& unmet = ready.error().message;
    if (ready.error().code != Errc::kTimeout)
        return Error{Errc::kClosed, fmt::format("node {} did not start: {}", launch.name, unmet)};
    return Error{Errc::kTimeout,
                 fmt::format("node {} was not ready within {} (the setting start_timeout): {}; {}",
                             launch.name, format_duration(timeout_ms * 1'000'000), unmet,
                             quoted_log(recent_log(node)))};
}

Status NodeGroup::await_conditions(std::uint32_t node, std::uint64_t timeout_ms) {
    std::unique_lock node_lock(nodes_[node].mutex);
    const NodeLaunch& launch = nodes_[node].launch;
    if (launch.streams) {
        Status ready = launch.streams->await_ready(timeout_ms);
        // The output of a process ends shortly before its supervisor reports the exit.
        if (!ready && ready.error().code == Errc::kClosed) wait_status(node);
        return ready;
    }
    PacedClock& clock = machine_clock();
    const std::uint64_t begin_ns = clock.monotonic_ns();
    for (;;) {
        std::string unmet = unmet_condition(node);
        if (unmet.empty()) return {};
        const std::uint64_t waited_ms = (clock.monotonic_ns() - begin_ns) / 1'000'000;
        // The pause grows with the wait, so that it adds about a tenth to the time of a start.
        const std::uint64_t pause_ms =
            std::min(1 + waited_ms / 10, launch.ready_poll_ns / 1'000'000);
        if (waited_ms >= timeout_ms || !check_alive(node))
            return Error{Errc::kTimeout, std::move(unmet)};
        node_lock.unlock();
        clock.wait_until(clock.monotonic_ns() + pause_ms * 1'000'000);
        node_lock.lock();
    }
}

Status NodeGroup::check_alive(std::uint32_t node) {
    const std::lock_guard node_lock(nodes_[node].mutex);
    const Node& state = nodes_[node];
    if (!state.was_started()) {
        return Error{Errc::kClosed, fmt::format("node {} could not be started", state.launch.name)};
    }
    const auto ended = state.wait(0);
    if (!ended) return {};
    return Error{
        Errc::kClosed,
        fmt::format("node {}{} {}{}; {}", state.launch.name,
                    state.remote ? " on " + state.remote->host().name() : "", ended->text(),
                    ended->succeeded() ? ", but its start command must stay in the "
                                         "foreground"
                                       : "",
                    quoted_log(recent_log(node)))};
}

Status NodeGroup::check_alive() {
    for (std::uint32_t node = 0; node < nodes_.size(); ++node) {
        WALRUS_RETURN_IF_ERROR(check_alive(node));
    }
    return {};
}

std::optional<int> NodeGroup::wait_status(std::uint32_t node) {
    const std::lock_guard node_lock(nodes_[node].mutex);
    constexpr std::uint64_t kReportTimeoutMs = 10'000;
    const auto ended = nodes_[node].wait(kReportTimeoutMs);
    return ended ? std::optional(ended->wait_status) : std::nullopt;
}

Status NodeGroup::stop_all(std::uint64_t timeout_ms) {
    for (std::uint32_t node = 0; node < nodes_.size(); ++node) send_stop_signal(node);
    for (std::uint32_t node = 0; node < nodes_.size(); ++node) {
        WALRUS_RETURN_IF_ERROR(await_stop(node, timeout_ms));
    }
    return {};
}

Status NodeGroup::stop(std::uint32_t node, std::uint64_t timeout_ms) {
    send_stop_signal(node);
    WALRUS_RETURN_IF_ERROR(await_stop(node, timeout_ms));
    const int status = wait_status(node).value_or(0);
    if (status == 0 || (WIFEXITED(status) && WEXITSTATUS(status) == 128 + SIGTERM)) return {};
    return Error{Errc::kIo, check_alive(node).error().message};
}

void NodeGroup::send_stop_signal(std::uint32_t node) {
    const std::lock_guard node_lock(nodes_[node].mutex);
    if (!check_alive(node)) return;
    const NodeLaunch& launch = nodes_[node].launch;
    if (launch.streams) return launch.streams->close_input();
    if (const auto& remote = nodes_[node].remote) {
        static_cast<void>(remote->signal(launch.stop_signal));  // await_stop() reports a failure.
    } else {
        ::kill(nodes_[node].process->pid(), launch.stop_signal);
    }
}

Status NodeGroup::await_stop(std::uint32_t node, std::uint64_t timeout_ms) {
    const std::lock_guard node_lock(nodes_[node].mutex);
    const NodeLaunch& launch = nodes_[node].launch;
    if (!nodes_[node].was_started() || nodes_[node].wait(timeout_ms)) return {};
    kill(node);
    if (launch.streams) {
        return Error{Errc::kTimeout,
                     fmt::format("node {} still ran {} ms after the end of its standard input",
                                 launch.name, timeout_ms)};
    }
    return Error{Errc::kTimeout, fmt::format("node {} still ran {} ms after SIG{}", launch.name,
                                             timeout_ms, ::sigabbrev_np(launch.stop_signal))};
}

std::string NodeGroup::recent_log(std::uint32_t node) const {
    const std::string log = read_whole_file(log_path_of(nodes_[node].launch)).value_or("");
    return log.substr(std::min(log.size(), nodes_[node].log_start));
}

std::string NodeGroup::unmet_condition(std::uint32_t node) const {
    const std::lock_guard node_lock(nodes_[node].mutex);
    const NodeLaunch& launch = nodes_[node].launch;
    if (!launch.ready_log.empty() && recent_log(node).find(launch.ready_log) == std::string::npos) {
        return fmt::format("it did not print \"{}\"", launch.ready_log);
    }
    if (launch.is_ready && !launch.is_ready(recent_log(node))) return "it did not report readiness";
    if (launch.ready_port != 0 && !accepts_connections(launch.place.host, launch.ready_port)) {
        return fmt::format("nothing listens on {}:{}", launch.place.host, launch.ready_port);
    }
    if (launch.ready_command.empty()) return "";
    const auto output = run_to_end(
        {.arguments = launch.ready_command, .directory = launch.directory}, kReadyCommandTimeoutMs);
    return output ? "" : output.error().message;
}

}  // namespace walrus::harness
